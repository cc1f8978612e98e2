package sqldb

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/storekit/dial"
	"github.com/lockrun/lockrun/internal/storekit/retry"
	"github.com/lockrun/lockrun/internal/storekit/secret"
)

// connectPreferringTLS is pgconn.ConnectConfig with libpq's sslmode=prefer for servers on other
// hosts. c must have TLS disabled.
//
// pgconn's own prefer mode is unsuitable, because it repeats a password that a pooler or LDAP has
// rejected, in clear text, and because it reconnects to a server that has no TLS.
func connectPreferringTLS(ctx context.Context, c *pgconn.Config) (*pgconn.PgConn, error) {
	var encrypted, finished atomic.Bool
	defer finished.Store(true)

	preferring := c.Copy()
	preferring.ChannelBinding = "disable" // it would fail behind a proxy that terminates TLS
	preferring.DialFunc = func(ctx context.Context, network, addr string) (net.Conn, error) {
		// Later calls send cancel requests, which have no time for a handshake when a run ends.
		if finished.Load() {
			return c.DialFunc(ctx, network, addr)
		}

		conn, err := dialPreferringTLS(ctx, c.DialFunc, network, addr)
		if _, isTLS := conn.(*tls.Conn); isTLS {
			encrypted.Store(true)
		}
		return conn, err
	}

	p, err := pgconn.ConnectConfig(ctx, preferring)
	if err != nil && encrypted.Load() && mayWorkWithoutTLS(err, c.Password) {
		return pgconn.ConnectConfig(ctx, c)
	}
	return p, err
}

// dialPreferringTLS returns an encrypted connection, unless the server is local or has no usable
// TLS. It tries the handshake twice, so that a load balancer that drops a connection during a
// failover does not turn encryption off.
func dialPreferringTLS(ctx context.Context, connect pgconn.DialFunc, network, addr string) (net.Conn, error) {
	for range 2 {
		conn, err := connect(ctx, network, addr)
		if err != nil || !isRemote(conn.RemoteAddr().String()) {
			return conn, err
		}

		config := opportunisticTLS(addr)
		config.GetClientCertificate = defaultCertificate

		upgraded, err := requestTLS(ctx, conn, config)
		if err == nil {
			return upgraded, nil
		}

		conn.Close()
		if ended := retry.Ended(ctx); ended != nil {
			return nil, dialFailure{dial.During(dial.Handshake, ended)}
		}
	}

	return connect(ctx, network, addr)
}

// requestTLS sends an SSLRequest, and returns conn itself if the server declines.
func requestTLS(ctx context.Context, conn net.Conn, config *tls.Config) (_ net.Conn, err error) {
	stop := context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Now()) })
	defer func() {
		if !stop() {
			err = ctx.Err()
		}
	}()

	request, _ := new(pgproto3.SSLRequest).Encode(nil)
	_, _ = conn.Write(request) // a failure also fails the read
	response, _ := io.ReadAll(io.LimitReader(conn, 1))

	switch string(response) {
	case "N":
		return conn, nil
	case "S":
		secure := tls.Client(conn, config)
		return secure, secure.Handshake()
	}
	return nil, errors.New("the server did not understand the request for TLS")
}

// defaultCertificate returns the client certificate in ~/.postgresql, or an empty certificate.
func defaultCertificate(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
	var pair tls.Certificate
	if home, err := os.UserHomeDir(); err == nil {
		base := filepath.Join(home, ".postgresql", "postgresql")
		pair, _ = tls.X509KeyPair(secret.Reread(base+".crt"), secret.Reread(base+".key"))
	}
	return &pair, nil
}

// mayWorkWithoutTLS reports whether a server may have refused the connection because it is
// encrypted, as with hostnossl in pg_hba.conf. It returns false if a server has seen and rejected
// the password, which must not be repeated in clear text.
func mayWorkWithoutTLS(err error, password string) bool {
	tries := explainTries(err)

	// PgBouncer checks a certificate instead of requesting the password.
	wantsCertificate := func(err error) bool {
		return codeOf(err) == poolerDenies && mentions(err.Error(), "certificate authentication failed")
	}
	afterPassword := func(err error) bool {
		rejected := errors.Is(err, backends.ErrLogin) && !wantsCertificate(err)
		return rejected || (codeOf(err) == "28000" && mentions(err.Error(), `role "`))
	}
	if slices.ContainsFunc(tries, afterPassword) {
		return password == ""
	}

	return slices.ContainsFunc(tries, func(err error) bool {
		byPooler := codeOf(err) == poolerRefuses && mentions(err.Error(), "login rejected", "no authentication method")
		return codeOf(err) == "28000" || byPooler || wantsCertificate(err) || mentions(err.Error(), "remote error: tls:", "no gssapi provider")
	})
}
