package testserver

import (
	"fmt"
	"os"
	"strings"
)

// Galera is a cluster of three MariaDB servers. A dead node is evicted after 5 s. Shorter timeouts
// split a busy cluster permanently.
type Galera struct{ Nodes []*MariaDB }

// StartGalera starts the cluster and waits until all nodes are synced. They join one by one, in
// about 7 s.
func StartGalera(t TB, config MariaDBConfig) *Galera {
	t.Helper()
	Need(t, "libgalera_smm.so", "rsync")
	g := &Galera{}
	var group []string
	for i := range 3 {
		own := addr(freePort(t))
		group = append(group, own)
		provider := []string{"gmcast.listen_addr=tcp://" + own, "ist.recv_addr=" + addr(freePort(t)), "gcache.size=16M", "pc.recovery=false"}
		node := config
		node.Args = append([]string{"--wsrep-on=ON", "--wsrep-provider=" + find("libgalera_smm.so"), "--wsrep-cluster-name=lockrun",
			fmt.Sprintf("--wsrep-node-name=n%d", i), "--wsrep-node-address=" + own,
			"--wsrep-sst-receive-address=" + addr(freePort(t)), "--wsrep-sst-method=rsync",
			"--wsrep-provider-options=" + strings.Join(provider, ";"),
			"--binlog-format=ROW", "--innodb-autoinc-lock-mode=2", "--default-storage-engine=InnoDB"}, config.Args...)
		m := newMariaDB(t, node)
		m.ready = m.synced
		g.Nodes = append(g.Nodes, m)
	}
	for _, m := range g.Nodes {
		m.argv = append(m.argv, "--wsrep-cluster-address=gcomm://"+strings.Join(group, ","))
	}
	first := g.Nodes[0]
	first.argv = append(first.argv, "--wsrep-new-cluster")
	run(first.Process)
	// Seeding the other nodes with the first one's data avoids a full state transfer, which takes 7
	// to 13 s.
	first.Quit()
	for _, m := range g.Nodes[1:] {
		m.fill = func() error { return os.CopyFS(m.data(), os.DirFS(first.data())) }
	}
	first.begin(false)
	first.awaitReady()
	first.argv = first.argv[:len(first.argv)-1] // drop --wsrep-new-cluster, so that a restart rejoins
	for _, m := range g.Nodes[1:] {
		run(m.Process)
	}
	return g
}

func (m *MariaDB) synced() error {
	var name, state string
	err := m.db.QueryRow("SHOW STATUS LIKE 'wsrep_local_state_comment'").Scan(&name, &state)
	if err == nil && state != "Synced" {
		err = fmt.Errorf("it is %s", state)
	}
	return err
}
