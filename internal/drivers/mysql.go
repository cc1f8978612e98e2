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
func init() {
	mysql.RegisterDialContext("tcp", func(ctx context.Context, addr string) (net.Conn, error) {
		return dial.Dialer{}.DialContext(ctx, "tcp", addr)
	})
}
