package sqldb

import (
	"context"
	"crypto/tls"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/storekit/diagnose"
)

// checkTLS reports whether the connection is encrypted. The client's view counts, because the
// server's own would describe its connection to a pooler or proxy.
func (s *Store) checkTLS(ctx context.Context) backends.Check {
	const encrypted, local, exposed = "the connection is encrypted", "the connection is local, and not encrypted", "the connection is not encrypted"

	rows, err := s.request(ctx, func(_ context.Context, c conn) ([][][]byte, error) {
		finding := local
		if isTLS, addr := s.transportOf(c); isTLS {
			finding = encrypted
		} else if isRemote(addr) {
			finding = exposed
		}
		return [][][]byte{{[]byte(finding)}}, nil
	})
	if err != nil {
		return s.notChecked("tls", err)
	}

	check := diagnose.Checked(s, "tls", string(rows[0][0]), nil)
	if check.Cause == exposed {
		check.Remedy = "unless you trust the network, enable TLS on the server, and remove any setting that disables it for lockrun"
	}
	return check
}

func (s *Store) transportOf(c conn) (isTLS bool, addr string) {
	if p, ok := c.(*postgresConn); ok {
		_, isTLS = p.Conn().(*tls.Conn)
		return isTLS, p.Conn().RemoteAddr().String()
	}
	return c.(*mysqlConn).encrypted, s.addr
}
