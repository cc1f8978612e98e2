package testserver

import "fmt"

// StartConsul starts a Consul server that keeps its data in memory. The benchmark compares lockrun with consul lock.
func StartConsul(t TB) *Process {
	t.Helper()
	Need(t, "consul")
	p := prepare(t, "consul")
	// Gossip also needs UDP, and freePort keeps the UDP port of the number that it returns.
	ports := fmt.Sprintf("ports { http=%d server=%d serf_lan=%d serf_wan=-1 dns=-1 grpc=-1 }", p.port, freePort(t), freePort(t)+10000)
	p.argv = []string{find("consul"), "agent", "-dev", "-node", "n", "-log-level", "warn", "-hcl", ports,
		"-hcl", "disable_update_check=true", "-hcl", "limits { http_max_conns_per_client=1000 }"}
	p.ready = func() error { _, err := call("PUT", p.Addr(), "/v1/session/create", ""); return err }
	run(p)
	return p
}
