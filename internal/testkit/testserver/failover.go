package testserver

import (
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
)

// Replicated is a store whose primary acknowledges a write only after a replica has received it. In
// a cluster, the primary is the member that Stall isolates, and the replica is one of the others.
type Replicated struct {
	URL              string // the backend URL of the initial primary
	Primary, Replica string // the addresses of the servers, by their initial roles

	// Stall permanently discards all replication traffic. Clients can still reach the primary.
	Stall func()

	// Pause delays replication until resume is called, and loses nothing.
	Pause func() (resume func())

	// Terminate ends the connections of the primary's clients with the server's own command, as an
	// operator would. It is nil if the server has no such command.
	Terminate func()

	// Promote lets the replica accept writes. The old primary keeps running.
	Promote func()
}

func freezing(replicas ...interface {
	Freeze()
	Thaw()
}) func() (resume func()) {
	return func() func() {
		for _, r := range replicas {
			r.Freeze()
		}
		return func() {
			for _, r := range replicas {
				r.Thaw()
			}
		}
	}
}

// ReplicateRedis starts two servers with start. The URL sets wait_replicas=1.
func ReplicateRedis(t TB, start func(TB, RedisConfig) *Redis) Replicated {
	primary := start(t, RedisConfig{})
	link := StartProxy(t, primary.Addr())
	replica := start(t, RedisConfig{Args: []string{"--replicaof", "127.0.0.1", fmt.Sprint(link.port)}})
	awaitStreaming(primary)

	return Replicated{
		URL: primary.URL() + "?wait_replicas=1", Primary: primary.Addr(), Replica: replica.Addr(),
		Stall:     link.BlackHole,
		Pause:     freezing(replica),
		Terminate: func() { primary.Must("CLIENT", "KILL", "TYPE", "normal") },
		Promote: func() { // the new master needs a replica of its own to satisfy wait_replicas
			replica.Must("REPLICAOF", "NO", "ONE")
			start(t, RedisConfig{Args: []string{"--replicaof", "127.0.0.1", fmt.Sprint(replica.port)}})
			awaitStreaming(replica)
		},
	}
}

// awaitStreaming waits until the replica has acknowledged a new write. A replica is listed as
// online up to a second before it receives writes.
func awaitStreaming(master *Redis) {
	awaitReplicas(master, 1)
	master.Must("SET", "probe", "")
	before, _ := master.Info("replication") // after an error, the wait below fails

	await(master.t, "an acknowledgement", func() error {
		info, err := master.Info("replication")
		_, offset, _ := strings.Cut(info["slave0"], "offset=")

		var written, acknowledged int64
		if _, bad := fmt.Sscanf(before["master_repl_offset"]+" "+offset, "%d %d", &written, &acknowledged); bad != nil || acknowledged < written {
			return errors.Join(err, fmt.Errorf("the replica is at %q, and the write at %d", offset, written))
		}
		return nil
	})
}

// ReplicatePostgres starts a synchronous standby of primary.
func ReplicatePostgres(t TB, primary *Postgres) Replicated {
	link := StartProxy(t, primary.Addr())
	standby := StartPostgres(t, PostgresConfig{Of: primary,
		Args: []string{"-c", fmt.Sprintf("primary_conninfo=host=127.0.0.1 port=%d user=postgres application_name=standby1", link.port)}})

	primary.Exec(`ALTER SYSTEM SET synchronous_standby_names = '"standby1"'`)
	primary.Exec("SELECT pg_reload_conf()")
	await(t, "a synchronous standby", func() error {
		return wantValue(primary.Value("SELECT count(*) FROM pg_stat_replication WHERE sync_state = 'sync'"), "1")
	})

	return Replicated{
		URL: primary.URL(), Primary: primary.Addr(), Replica: standby.Addr(),
		Stall: link.BlackHole,
		Pause: freezing(standby),
		Terminate: func() {
			primary.Exec("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE application_name = 'lockrun'")
		},
		Promote: standby.Promote,
	}
}

func wantValue(got, want string) error {
	if got != want {
		return fmt.Errorf("got %s, want %s", got, want)
	}
	return nil
}

// ReplicateMariaDB starts two MariaDB servers with semi-synchronous replication, and also returns
// the primary. settings are assignments of the primary's global variables. The URL names the
// unprivileged user job.
func ReplicateMariaDB(t TB, settings ...string) (Replicated, *MariaDB) {
	primary := StartMariaDB(t, MariaDBConfig{Args: []string{"--server-id=1", "--log-bin", "--binlog-format=ROW", "--rpl-semi-sync-master-enabled"}})
	replica := StartMariaDB(t, MariaDBConfig{Args: []string{"--server-id=2", "--read-only", "--rpl-semi-sync-slave-enabled"}})

	link := StartProxy(t, primary.Addr())
	replica.SetPrimary(link.Addr())

	return semiSynchronous(primary, replica, link, "Rpl_semi_sync_master_clients", settings), primary
}

// SetPrimary makes a MariaDB server replicate from addr, once START SLAVE is run. The link
// has no TLS, which a replica requires by default since 11.4.
func (m *MariaDB) SetPrimary(addr string) {
	host, port, _ := net.SplitHostPort(addr)
	m.Exec(fmt.Sprintf("CHANGE MASTER TO master_host='%s', master_port=%s, master_user='root', master_ssl=0, master_ssl_verify_server_cert=0", host, port))
}

// ReplicateMySQL is like ReplicateMariaDB, for MySQL.
func ReplicateMySQL(t TB, settings ...string) (Replicated, *MariaDB) {
	primary := StartMySQL(t, MariaDBConfig{Args: []string{"--server-id=1", "--plugin-load-add=semisync_source.so", "--rpl-semi-sync-source-enabled"}})
	replica := StartMySQL(t, MariaDBConfig{Args: []string{"--server-id=2", "--read-only", "--plugin-load-add=semisync_replica.so", "--rpl-semi-sync-replica-enabled"}})

	link := StartProxy(t, primary.Addr())
	replica.Exec(fmt.Sprintf("CHANGE REPLICATION SOURCE TO source_host='127.0.0.1', source_port=%d, source_user='root'", link.port))

	return semiSynchronous(primary, replica, link, "Rpl_semi_sync_source_clients", settings), primary
}

// semiSynchronous starts replication over link. clients names the status variable that counts the
// primary's semi-synchronous replicas.
func semiSynchronous(primary, replica *MariaDB, link *Proxy, clients string, settings []string) Replicated {
	replica.Exec("START REPLICA")
	await(primary.t, "a semi-synchronous replica", func() error { return wantValue(primary.status(clients), "1") })

	for _, assignment := range settings {
		primary.Exec("SET GLOBAL " + assignment)
	}
	primary.addJobUser()

	return Replicated{
		URL: primary.URLFor("job", "secret"), Primary: primary.Addr(), Replica: replica.Addr(),
		Stall:     link.BlackHole,
		Pause:     freezing(replica),
		Terminate: primary.killJobUser,
		Promote: func() {
			link.Refuse() // otherwise STOP REPLICA would wait for the primary
			await(replica.t, "the replica to apply its relay log", func() error {
				const idle = "SELECT COUNT(*) FROM information_schema.processlist WHERE state LIKE '%has read all relay log%'"
				return wantValue(replica.Values(idle)[0], "1")
			})
			replica.Exec("STOP REPLICA")
			replica.Exec("SET GLOBAL read_only = 0")
		},
	}
}

func (m *MariaDB) addJobUser() {
	m.Exec("CREATE USER job IDENTIFIED BY 'secret'")
	m.Exec("GRANT CREATE, SELECT, INSERT, UPDATE, DELETE ON " + Database + ".* TO job")
}

func (m *MariaDB) killJobUser() {
	for _, id := range m.Values("SELECT id FROM information_schema.processlist WHERE user = 'job'") {
		_, _ = m.db.Exec("KILL " + id) // the connection may have ended meanwhile
	}
}

// status returns the value of a global status variable, or the error's text.
func (m *MariaDB) status(name string) (value string) {
	if err := m.db.QueryRow("SHOW GLOBAL STATUS LIKE '"+name+"'").Scan(&name, &value); err != nil {
		return err.Error()
	}
	return value
}

// ReplicateGalera starts a Galera cluster of three nodes.
func ReplicateGalera(t TB) Replicated {
	nodes := StartGalera(t, MariaDBConfig{}).Nodes
	isolated, other := nodes[0], nodes[1]
	isolated.addJobUser()

	return Replicated{
		URL: isolated.URLFor("job", "secret"), Primary: isolated.Addr(), Replica: other.Addr(),
		Stall:     func() { isolated.Exec("SET GLOBAL wsrep_provider_options = 'gmcast.isolate=1'") },
		Pause:     freezing(other),
		Terminate: isolated.killJobUser,
		Promote: func() {
			await(t, "a cluster of two nodes", func() error {
				return wantValue(other.status("wsrep_cluster_status")+" "+other.status("wsrep_cluster_size"), "Primary 2")
			})
		},
	}
}

// ReplicateEtcd starts an etcd cluster of three members. The primary is its leader.
func ReplicateEtcd(t TB) Replicated {
	var links []*Proxy // links[i] carries the connections that the other members open to member i
	members := startEtcds(t, 3, nil, func(listen string) string {
		links = append(links, StartProxy(t, listen))
		return links[len(links)-1].Addr()
	}, []string{"--election-timeout", "3000"}) // long enough that load and short pauses cause no election

	leader := awaitLeader(t, members)
	followers := slices.Delete(slices.Clone(members), leader, leader+1)

	return Replicated{
		URL: "etcd://" + members[leader].Addr(), Primary: members[leader].Addr(), Replica: followers[0].Addr(),
		Stall: func() {
			links[leader].BlackHole()
			for _, link := range links {
				link.DropClient(links[leader].Addr()) // a member names its own address in each request
			}
		},
		Pause:   freezing(followers[0], followers[1]),
		Promote: func() { awaitLeader(t, followers) },
	}
}

// awaitLeader returns the index of the member that reports itself as the leader.
func awaitLeader(t TB, members []*Etcd) (leader int) {
	await(t, "a leader", func() error {
		leader = slices.IndexFunc(members, (*Etcd).leads)
		if leader < 0 {
			return fmt.Errorf("none of %s leads", hosts(members))
		}
		return nil
	})
	return leader
}

func (e *Etcd) leads() bool {
	var status struct {
		Leader string
		Header struct {
			Member string `json:"member_id"`
		}
	}

	reply, err := call("POST", e.Addr(), "/v3/maintenance/status", "{}")
	return err == nil && json.Unmarshal(reply, &status) == nil && status.Leader == status.Header.Member
}
