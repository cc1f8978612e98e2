package sqldb

import (
	"crypto/tls"
	"net"
	"net/netip"
	"slices"
	"strings"
)

// opportunisticTLS returns the configuration that is offered to addr if the user has not configured
// TLS. The alternative is clear text, so it accepts any certificate, version and cipher suite.
func opportunisticTLS(addr string) *tls.Config {
	c := &tls.Config{
		InsecureSkipVerify: true,
		MinVersion:         tls.VersionTLS10,

		// PostgreSQL before version 18 accepts only P-256 by default. With X25519 in this list,
		// crypto/tls would send a key share for that curve, and need a second round trip.
		CurvePreferences: []tls.CurveID{tls.CurveP256, tls.CurveP384, tls.CurveP521},
	}
	c.ServerName, _, _ = net.SplitHostPort(addr)

	for _, suite := range slices.Concat(tls.CipherSuites(), tls.InsecureCipherSuites()) {
		c.CipherSuites = append(c.CipherSuites, suite.ID)
	}
	return c
}

// isRemote reports whether addr, a socket's path or a host and port, may be on another host.
func isRemote(addr string) bool {
	host, _, err := net.SplitHostPort(addr)
	if err != nil || strings.HasPrefix(addr, "/") {
		return false
	}

	ip, _ := netip.ParseAddr(host)
	return !ip.IsLoopback() && !strings.EqualFold(strings.TrimSuffix(host, "."), "localhost")
}
