package drivers

import (
	"context"
	"net"

	"github.com/go-sql-driver/mysql"

	"github.com/lockrun/lockrun/internal/storekit/dial"
)

// The MySQL driver's dialers are global, and the driver does not reveal whether one is registered.
// Only the lockrun command therefore registers package dial: in another program, that could replace
// the program's own dialer, such as an SSH tunnel.
func init() { mysql.RegisterDialContext("tcp", dialMySQL) }

func dialMySQL(ctx context.Context, addr string) (net.Conn, error) {
	conn, err := dial.Dialer{}.DialContext(ctx, "tcp", addr)
	if tcp, ok := conn.(*net.TCPConn); ok && tcp.SetLinger(0) == nil {
		return &resetUntilGreeted{TCPConn: tcp}, nil
	}
	return conn, err
}

// resetUntilGreeted is a connection that ends with a TCP reset if it is closed, or the process
// dies, before the server's greeting has been read.
//
// MySQL blocks a host after max_connect_errors interrupted handshakes, and a server that recovers
// from a stall counts every closed connection in its listen queue. It does not count those that
// were reset, because they no longer have a peer address.
type resetUntilGreeted struct {
	*net.TCPConn // not net.Conn, because the driver's liveness check needs SyscallConn
	greeted      bool
}

func (c *resetUntilGreeted) Read(p []byte) (int, error) {
	n, err := c.TCPConn.Read(p)
	if n > 0 && !c.greeted {
		// Close normally from now on, because a reset discards unsent data such as COM_QUIT.
		c.greeted = true
		_ = c.SetLinger(-1) // fails only if the connection has already ended
	}
	return n, err
}
