package web

import (
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
)

// AllowedHosts restricts the Host header of requests, to prevent DNS rebinding. The zero value
// allows every host.
//
// In a DNS rebinding attack, a website resolves its own name to 127.0.0.1 so that its scripts can
// read from a local port. Such a request has the website's name in its Host header, with the port
// of this server or of a tunnel to it. A header without a port comes from a reverse proxy on port 80
// or 443, unless this server itself listens on port 80.
type AllowedHosts struct {
	Port  int      // the listening port if the server is bound to loopback; otherwise 0
	Names []string // allowed in addition to localhost and IP addresses
}

// admits reports whether a request with this Host header is allowed.
func (h AllowedHosts) admits(header string) bool {
	authority := url.URL{Host: header}
	fromProxy := authority.Port() == "" && h.Port != 80
	if h.Port == 0 || fromProxy {
		return true
	}

	name := normalizeHost(authority.Hostname())
	return isLocal(name) || slices.ContainsFunc(h.Names, func(admitted string) bool { return normalizeHost(admitted) == name })
}

// isLocal reports whether name is independent of DNS, and therefore cannot be rebound. An empty
// name counts, because HTTP/1.0 does not require a Host header.
func isLocal(name string) bool {
	_, err := netip.ParseAddr(name)
	return err == nil || name == "" || name == "localhost" || strings.HasSuffix(name, ".localhost")
}

// normalizeHost returns host in lower case, without a port or a trailing dot.
func normalizeHost(host string) string {
	if name, _, err := net.SplitHostPort(host); err == nil {
		host = name
	}
	return strings.TrimSuffix(strings.ToLower(host), ".")
}

// refuseHost responds with 403. It does not echo the host name, which is untrusted input.
func refuseHost(w http.ResponseWriter) {
	http.Error(w, "lockrun: this server listens on loopback and rejects requests for this host name; "+
		"use localhost, or start lockrun with --allow-host NAME", http.StatusForbidden)
}
