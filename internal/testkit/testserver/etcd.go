package testserver

import (
	"fmt"
	"strings"
)

// Etcd is one etcd server, alone or in a cluster.
type Etcd struct {
	*Process
	certs *Certs // nil without TLS
}

// StartEtcd starts one server.
func StartEtcd(t TB) *Etcd {
	t.Helper()
	return StartEtcds(t, 1, nil)[0]
}

// StartEtcds starts a cluster of n servers. With certs, they require TLS and a client certificate.
func StartEtcds(t TB, n int, certs *Certs, flags ...string) []*Etcd {
	t.Helper()
	return startEtcds(t, n, certs, func(listen string) string { return listen }, flags)
}

// startEtcds calls advertise once for each member, in order. It receives the address on which the
// member listens for its peers, and returns the address that they connect to.
func startEtcds(t TB, n int, certs *Certs, advertise func(listen string) string, flags []string) []*Etcd {
	t.Helper()
	Need(t, "etcd")
	all, processes, members := make([]*Etcd, n), make([]*Process, n), make([]string, n)
	listen, peers, health := make([]string, n), make([]string, n), make([]string, n)
	for i := range all {
		all[i] = &Etcd{prepare(t, "etcd"), certs}
		listen[i], health[i] = addr(freePort(t)), addr(freePort(t))
		peers[i] = "http://" + advertise(listen[i])
		processes[i], members[i] = all[i].Process, fmt.Sprintf("n%d=%s", i, peers[i])
	}
	for i, e := range all {
		e.argv = []string{find("etcd"), "--name", fmt.Sprint("n", i), "--data-dir", e.data(),
			"--listen-client-urls", e.URL(), "--advertise-client-urls", e.URL(), "--listen-metrics-urls", "http://" + health[i],
			"--listen-peer-urls", "http://" + listen[i], "--initial-advertise-peer-urls", peers[i], "--initial-cluster", strings.Join(members, ","),
			"--heartbeat-interval", "50", "--election-timeout", "500", "--logger", "zap"}
		if certs != nil {
			e.argv = append(e.argv, "--cert-file", certs.File, "--key-file", certs.KeyFile, "--trusted-ca-file", certs.File, "--client-cert-auth")
		}
		e.argv = append(e.argv, flags...)
	}
	run(processes...)
	for i := range all {
		await(t, "a leader", func() error { _, err := get(health[i], "/health"); return err })
	}
	return all
}

// URL returns the server's HTTP or HTTPS client URL.
func (e *Etcd) URL() string {
	if e.certs != nil {
		return "https://" + e.Addr()
	}
	return "http://" + e.Addr()
}
