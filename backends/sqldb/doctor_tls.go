package sqldb

import (
	"context"
	"io"
	"net"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/lockrun/lockrun/backends"
)

// onThisHost is a variable because tests can only reach loopback addresses.
var onThisHost = func(local, remote net.IP) bool { return remote.IsLoopback() || remote.Equal(local) }

// checkTLS advises TLS if the connection to PostgreSQL on another host is needlessly unencrypted.
func (s *Store) checkTLS(ctx context.Context) []backends.Check {
	addrs, err := s.request(ctx, func(_ context.Context, c conn) ([][][]byte, error) {
		plain, isPlainTCP := c.(*postgresConn).Conn().(*net.TCPConn)
		if !isPlainTCP || onThisHost(plain.LocalAddr().(*net.TCPAddr).IP, plain.RemoteAddr().(*net.TCPAddr).IP) {
			return nil, nil
		}
		return [][][]byte{{[]byte(plain.RemoteAddr().String())}}, nil
	})
	if err != nil || addrs == nil || !offersTLS(ctx, string(addrs[0][0])) {
		return nil
	}

	return []backends.Check{{Backend: s.name, Check: "tls", OK: true,
		Cause:  "the connection is not encrypted, although the server offers TLS",
		Remedy: "set sslmode=verify-full in the URL, and also sslrootcert=FILE if the server's certificate is from a private CA"}}
}

// offersTLS sends an SSLRequest. The server's ssl setting would not describe a connection pooler.
func offersTLS(ctx context.Context, addr string) bool {
	c, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
	if err != nil {
		return false
	}
	defer c.Close()
	defer context.AfterFunc(ctx, func() { c.Close() })()

	request, _ := new(pgproto3.SSLRequest).Encode(nil)
	_, _ = c.Write(request) // a failure also fails the read
	response, _ := io.ReadAll(io.LimitReader(c, 1))

	return string(response) == "S"
}
