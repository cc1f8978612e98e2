// Package neterror turns a network error into a message with the failed step and a remedy.
package neterror

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/url"
	"strings"
	"syscall"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/storekit/dial"
	"github.com/lockrun/lockrun/internal/storekit/retry"
	"github.com/lockrun/lockrun/internal/storekit/reword"
)

const proxyRemedy = "check the proxy and its settings (HTTP_PROXY, HTTPS_PROXY and NO_PROXY, or the kubeconfig's proxy-url)"

// Unreachable wraps a network error in an *Error that gives the failed step, the cause and a
// remedy. addr is the server's address as the user wrote it. A nil error, a refusal or an existing
// *Error is returned unchanged.
func Unreachable(ctx context.Context, addr string, err error) error {
	var known *backends.Error
	if errors.As(err, &known) && errors.Is(err, backends.ErrLocal) { // drop any wrapper that a library added
		return known
	}
	if err == nil || known != nil || backends.IsRefusal(err) {
		return err
	}
	if end := retry.Ended(ctx); end != nil && !errors.Is(err, end) {
		err = errors.Join(err, end)
	}

	why, remedy, permanent := whyUnreachable(err)
	if proxy, ok := errors.AsType[*ProxyError](err); ok {
		why = "proxy " + proxy.Addr + ": " + why
		remedy = proxyRemedy
	}

	return &backends.Error{Err: reword.Wrap(addr+": "+why, err), Remedy: remedy, Permanent: permanent}
}

func whyUnreachable(err error) (why, remedy string, permanent bool) {
	if why, remedy := whyTLSFailed(err); why != "" {
		return "TLS handshake failed: " + why, remedy, true
	}

	var dns *net.DNSError
	var inner *reword.Error
	var step *dial.Error
	switch {
	case errors.Is(err, dial.ErrProxyURL):
		return dial.ErrProxyURL.Error(), proxyRemedy, false
	case errors.As(err, &inner):
		return inner.Error(), "check the address and any firewalls", false
	case dial.IsTimeout(err):
		why, remedy = whyTimedOut(err)
		return why, remedy, false
	case errors.Is(err, context.Canceled):
		return "the request was cancelled", "", false
	case errors.As(err, &dns):
		return "DNS lookup of " + dns.Name + " failed: " + dns.Err, "check the host name in the URL and the local DNS settings", false
	// net/http has no error types for these cases.
	case strings.Contains(err.Error(), "malformed HTTP"), strings.Contains(err.Error(), "readLoopPeekFail"):
		return "the server does not speak HTTP", "check host and port, and whether that port needs TLS", false
	case errors.Is(err, syscall.ECONNREFUSED):
		return "connection refused", "check the port, and that the server is running", false
	case errors.As(err, &step) && IsHangUp(err):
		return step.Step.String() + " failed: the server closed the connection", "check the server's log, and whether the port uses TLS", false
	case IsHangUp(err):
		return "the server closed the connection", "check the server's log, and whether the port needs TLS", false
	case step != nil:
		return step.Step.String() + " failed: " + withoutOperation(step.Err), "check the address, and this host's network", false
	}
	return withoutOperation(err), "check the address, and this host's network", false
}

var timeoutRemedies = map[dial.Step]string{
	dial.Lookup:    "check this host's name servers",
	dial.Connect:   "check the address and any firewalls, and make sure that the server's host is up",
	dial.Handshake: "check that the server is responsive, and has TLS on this port",
	dial.Login:     "check the port, and that the server is responsive",
}

func whyTimedOut(err error) (why, remedy string) {
	if failed, ok := errors.AsType[*dial.Error](err); ok {
		return failed.Step.String() + " did not complete in time", timeoutRemedies[failed.Step]
	}

	return "the request did not complete in time", "check the address, and that the server is responsive"
}

// whyTLSFailed describes a TLS configuration error. It returns empty strings for any other error.
func whyTLSFailed(err error) (why, remedy string) {
	var certificate *tls.CertificateVerificationError
	var invalid x509.CertificateInvalidError
	switch {
	case errors.As(err, &certificate) && errors.As(err, new(x509.UnknownAuthorityError)):
		return certificate.Err.Error(), "specify the CA certificate with ca=FILE or SSL_CERT_FILE"
	case errors.As(err, &invalid) && invalid.Reason == x509.Expired:
		return invalid.Error(), "check this host's clock, or renew the server's certificate"
	case certificate != nil:
		return certificate.Err.Error(), "use a host name that is in the certificate, or specify that name with server_name=NAME; " +
			"to verify only the issuer, use tls=verify-ca&ca=FILE"
	case errors.As(err, new(tls.RecordHeaderError)), strings.Contains(err.Error(), "server gave HTTP response to HTTPS client"):
		return "the server does not speak TLS", "disable TLS in the URL, or correct the port"
	case RefusesTLS(err):
		return "the server rejected the TLS connection: " + withoutOperation(err), "check the cert and key parameters in the URL"
	}

	return "", ""
}

// RefusesTLS reports whether the server aborted the TLS handshake, which usually means that it
// rejected the client certificate.
func RefusesTLS(err error) bool { return strings.Contains(err.Error(), "remote error: tls:") }

// withoutOperation strips the prefix that net and net/http put before the cause.
func withoutOperation(err error) string {
	var op *net.OpError
	var u *url.Error
	switch {
	case errors.As(err, &op):
		return fmt.Sprint(op.Err)
	case errors.As(err, &u):
		return fmt.Sprint(u.Err)
	}
	return err.Error()
}

// IsHangUp reports whether err means that the peer closed or reset the connection.
func IsHangUp(err error) bool {
	return errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE)
}

// ProxyError is a failure to connect to an HTTP proxy or to open a tunnel through it.
type ProxyError struct {
	Addr string // without the proxy's credentials
	Err  error
}

func (e *ProxyError) Error() string { return e.Err.Error() }
func (e *ProxyError) Unwrap() error { return e.Err }
