package testserver

import (
	"fmt"
	"io"
	"net"
	"path/filepath"
	"strings"
)

// HAProxy forwards TCP connections to one server.
type HAProxy struct{ *Process }

// StartHAProxy starts a proxy in front of the server at upstream.
func StartHAProxy(t TB, upstream string) *HAProxy {
	t.Helper()
	Need(t, "haproxy")

	p := &HAProxy{prepare(t, "haproxy")}
	config := p.write("haproxy.cfg", fmt.Sprintf(`global
	maxconn 200
	stats socket %s level admin
listen store
	bind %s
	mode tcp
	timeout connect 5s
	timeout client 1h
	timeout server 1h
	server primary %s
`, p.socket(), p.Addr(), upstream))

	p.argv = []string{find("haproxy"), "-db", "-f", config}
	run(p.Process)

	return p
}

func (p *HAProxy) socket() string { return filepath.Join(p.dir, "socket") }

// SwitchTo sends new connections to another server. Established connections stay with the previous
// server, which is also HAProxy's default when a health check fails.
func (p *HAProxy) SwitchTo(upstream string) {
	p.t.Helper()

	admin, err := net.Dial("unix", p.socket())
	if err != nil {
		p.t.Fatalf("%s: %v", p.name, err)
	}
	defer admin.Close()

	host, port, _ := strings.Cut(upstream, ":")
	fmt.Fprintf(admin, "set server store/primary addr %s port %s\n", host, port)
	if reply, err := io.ReadAll(admin); !strings.Contains(string(reply), "port changed") {
		p.t.Fatalf("%s did not switch to %s: %q (%v)", p.name, upstream, reply, err)
	}
}
