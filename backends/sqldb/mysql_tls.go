package sqldb

import (
	"context"
	"errors"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"time"

	"github.com/go-sql-driver/mysql"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/storekit/dial"
)

// plainPeriod is how long TLS is not offered to a server with which the handshake has failed.
const plainPeriod = time.Minute

// mysqlTLSOffer implements ssl-mode=PREFERRED for a URL without TLS parameters. Unlike the driver,
// it also connects to a server whose TLS is unusable.
//
// A failed handshake counts towards the server's max_connect_errors, and only a successful login
// resets the count. The failure is therefore remembered, so that retries cannot get the host
// blocked while the server refuses logins, for example at the user's connection limit.
type mysqlTLSOffer struct {
	plainUntil atomic.Pointer[time.Time]
}

func (o *mysqlTLSOffer) connect(ctx context.Context, plain *mysql.Config) (conn, error) {
	if until := o.plainUntil.Load(); until != nil && time.Now().Before(*until) {
		c, err := connectMySQL(ctx, plain)
		if codeOf(err) == "3159" || errors.Is(err, backends.ErrLogin) { // a new primary may require TLS
			o.plainUntil.Store(nil)
		}
		return c, err
	}

	// Repeat a handshake that was dropped, so that a load balancer's failover does not turn
	// encryption off. A refusal would only recur, and count towards max_connect_errors again.
	c, err := connectOfferingTLS(ctx, plain)
	if errors.As(err, new(handshakeError)) && codeOf(err) == hungUp {
		c, err = connectOfferingTLS(ctx, plain)
	}
	if !errors.As(err, new(handshakeError)) {
		return c, err
	}

	c, err = connectMySQL(ctx, plain)
	if err == nil || isStatementError(err) { // otherwise the server is down, which explains the failure
		o.plainUntil.Store(new(time.Now().Add(plainPeriod)))
	}
	return c, err
}

// connectOfferingTLS connects with TLS if the server supports it.
func connectOfferingTLS(ctx context.Context, plain *mysql.Config) (conn, error) {
	var log alertLog
	preferred := plain.Clone()
	preferred.TLS, preferred.AllowFallbackToPlaintext, preferred.Logger = opportunisticTLS(plain.Addr), true, &log

	c, err := connectMySQL(ctx, preferred)
	if alert := log.alert.Load(); err != nil && alert != nil {
		return nil, handshakeError{alert}
	}
	return c, err
}

// alertLog is a mysql.Logger that keeps a TLS alert from the server. Under TLS 1.3, the refusal of
// a client without a certificate arrives at the first read. The driver then returns the same error
// as for a dropped connection, which must not turn encryption off, and only logs the cause.
type alertLog struct{ alert atomic.Pointer[net.OpError] }

func (l *alertLog) Print(values ...any) {
	for _, v := range values {
		err, _ := v.(error)
		if op, ok := errors.AsType[*net.OpError](err); ok && op.Op == "remote error" {
			l.alert.Store(op)
		}
	}
}

// handshakeError marks the failure of a TLS handshake.
type handshakeError struct{ error }

func (e handshakeError) Unwrap() error { return e.error }

// isHandshakeFailure reports whether err is one that a TLS handshake returns if the server rejects
// it. A timeout does not count, because a stalled server must not turn encryption off.
func isHandshakeFailure(err error) bool {
	if err == nil || dial.IsTimeout(err) {
		return false
	}
	if op, ok := errors.AsType[*net.OpError](err); ok {
		return op.Op != "dial"
	}
	return errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || strings.HasPrefix(err.Error(), "tls: ")
}
