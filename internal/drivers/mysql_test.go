package drivers

import (
	"errors"
	"io"
	"net"
	"syscall"
	"testing"
	"time"

	"github.com/go-sql-driver/mysql"

	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

func listenTCP(t *testing.T) *net.TCPListener {
	listener := testutil.Must(net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)}))
	t.Cleanup(func() { listener.Close() })
	testutil.Check(t, listener.SetDeadline(time.Now().Add(time.Minute)))
	return listener
}

// wantEnding checks the error with which the listener's next connection ends, after sending
// greeting.
func wantEnding(t *testing.T, listener net.Listener, greeting string, want error) {
	t.Helper()
	conn, err := listener.Accept()
	testutil.Check(t, err)
	defer conn.Close()
	testutil.Check(t, conn.SetDeadline(time.Now().Add(time.Minute)))

	if greeting != "" {
		testutil.Must(io.WriteString(conn, greeting))
	}
	if _, err := conn.Read(make([]byte, 1)); !errors.Is(err, want) {
		t.Errorf("the connection ended with %v, want %v", err, want)
	}
}

func TestMySQLConnectionIsResetOnlyBeforeTheGreeting(t *testing.T) {
	for name, c := range map[string]struct {
		greeting    string
		readTimeout time.Duration
		want        error
	}{
		"stalled": {"", time.Millisecond, syscall.ECONNRESET},
		"greeted": {"\x0b\x00\x00\x00\xff\x10\x04too many", time.Minute, io.EOF}, // error 1040
	} {
		t.Run(name, func(t *testing.T) {
			listener := listenTCP(t)
			config := mysql.NewConfig()
			config.Addr, config.ReadTimeout, config.Logger = listener.Addr().String(), c.readTimeout, &mysql.NopLogger{}
			connector := testutil.Must(mysql.NewConnector(config))

			go func() { _, _ = connector.Connect(t.Context()) }() // neither server allows a login
			wantEnding(t, listener, c.greeting, c.want)
		})
	}
}

// The driver silently skips its liveness check unless it gets a syscall.Conn, and enables
// keep-alives only on a bare *net.TCPConn.
func TestMySQLConnectionHasASocketWithKeepAlives(t *testing.T) {
	conn, err := dialMySQL(t.Context(), listenTCP(t).Addr().String())
	testutil.Check(t, err)
	defer conn.Close()

	socket, ok := conn.(syscall.Conn)
	if !ok {
		t.Fatalf("%T is not a syscall.Conn", conn)
	}
	testutil.Check(t, testutil.Must(socket.SyscallConn()).Control(func(fd uintptr) {
		if on, err := syscall.GetsockoptInt(int(fd), syscall.SOL_SOCKET, syscall.SO_KEEPALIVE); on == 0 || err != nil {
			t.Errorf("SO_KEEPALIVE is %d, %v", on, err)
		}
	}))
}
