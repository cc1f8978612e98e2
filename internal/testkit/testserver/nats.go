package testserver

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
)

// NATS is one NATS server with JetStream, alone or in a cluster.
type NATS struct {
	*Process
	health string // address of the monitoring endpoint
}

// StartNATS starts one server, and adds lines to its configuration.
func StartNATS(t TB, lines ...string) *NATS {
	t.Helper()
	return StartNATSCluster(t, 1, lines...)[0]
}

// StartNATSCluster starts n servers. They are built from source, because Debian's release is too
// old.
func StartNATSCluster(t TB, n int, lines ...string) []*NATS {
	t.Helper()
	program := fetched(t, "nats") + "/nats-server"
	all, processes, routes := make([]*NATS, n), make([]*Process, n), make([]string, n)
	for i := range all {
		all[i] = &NATS{prepare(t, "NATS"), addr(freePort(t))}
		processes[i], routes[i] = all[i].Process, addr(freePort(t))
	}
	for i, s := range all {
		config := append([]string{"listen: " + s.Addr(), "http: " + s.health, "server_name: " + s.Name()}, lines...)
		if !strings.Contains(strings.Join(lines, "\n"), "jetstream:") {
			config = append(config, "jetstream { store_dir: "+s.data()+", sync_interval: always }")
		}
		if n > 1 {
			config = append(config, "cluster { name: test, listen: "+routes[i]+", routes: [ nats://"+strings.Join(routes, ", nats://")+" ] }")
		}
		s.argv = []string{program, "-c", s.write("nats.conf", strings.Join(config, "\n"))}
	}
	run(processes...)
	for _, s := range all {
		await(t, s.name, func() error { _, err := get(s.health, "/healthz"); return err }) // includes electing leaders
	}
	return all
}

// Name returns the server's name in the cluster.
func (s *NATS) Name() string { return fmt.Sprint("n", s.port) }

// StartNATSLeaf starts a server whose JetStream has this domain, and a leaf node without JetStream
// that connects to it.
func StartNATSLeaf(t TB, domain string) (hub, leaf *NATS) {
	t.Helper()

	port := addr(freePort(t))
	hub = StartNATS(t, "jetstream: { store_dir: "+newDir(t)+", domain: "+domain+" }", "leafnodes { listen: "+port+" }")
	leaf = StartNATS(t, "jetstream: disabled", `leafnodes { remotes: [{url: "nats://`+port+`"}] }`)

	return hub, leaf
}

// Reload replaces text in the configuration file, and sends SIGHUP to make the server reload it.
func (s *NATS) Reload(old, with string) {
	s.t.Helper()

	config, err := os.ReadFile(filepath.Join(s.dir, "nats.conf"))
	if err != nil {
		s.t.Fatalf("reloading NATS: %v", err)
	}

	s.write("nats.conf", strings.ReplaceAll(string(config), old, with))
	s.signal(syscall.SIGHUP)
}
