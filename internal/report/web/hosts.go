package web

import (
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"
)

// Hosts says by which names the page may be asked for. The zero value admits all.
//
// A website can point its own name at 127.0.0.1, and then read from a port there as if it were its own (DNS rebinding). Such
// a request has the website's name and our port in its Host header. A proxy passes on its own port, or our address.
type Hosts struct {
	Port  int      // on which the page listens, if that is on loopback only
	Names []string // admitted beside localhost and addresses
}

// admits reports whether a request with this Host header is answered.
func (h Hosts) admits(header string) bool {
	authority := url.URL{Host: header}
	port, err := strconv.Atoi(authority.Port())
	if err != nil {
		port = 80
	}
	if h.Port == 0 || port != h.Port {
		return true
	}

	name := plainName(authority.Hostname())
	return isLocal(name) || slices.ContainsFunc(h.Names, func(admitted string) bool { return plainName(admitted) == name })
}

// isLocal reports whether no name server has a say in where name leads. HTTP/1.0 may send no name at all.
func isLocal(name string) bool {
	_, err := netip.ParseAddr(name)
	return err == nil || name == "" || name == "localhost" || strings.HasSuffix(name, ".localhost")
}

// plainName leaves out what does not distinguish hosts: a port, case, and the dot of the root.
func plainName(host string) string {
	if name, _, err := net.SplitHostPort(host); err == nil {
		host = name
	}
	return strings.TrimSuffix(strings.ToLower(host), ".")
}

// refuseHost does not repeat the name, since it is the sender's text.
func refuseHost(w http.ResponseWriter) {
	http.Error(w, "lockrun: this server listens on loopback and rejects requests for this host name; "+
		"use localhost, or start lockrun serve with --allow-host NAME", http.StatusForbidden)
}
