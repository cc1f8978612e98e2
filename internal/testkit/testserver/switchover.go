package testserver

import (
	"fmt"
	"syscall"
)

// Pair is a primary and its replica.
type Pair struct {
	URL              string // the backend URL of the initial primary
	Primary, Replica string // the addresses of the servers, by their initial roles

	// Switch performs a planned switchover, which loses no data. The old primary keeps running and
	// rejects writes.
	Switch func()
}

// StartRedisPair starts two Redis servers.
func StartRedisPair(t TB) Pair {
	primary := StartRedis(t, RedisConfig{})
	replica := StartRedis(t, RedisConfig{Args: []string{"--replicaof", "127.0.0.1", fmt.Sprint(primary.port)}})
	awaitReplicas(primary, 1)

	return Pair{primary.URL(), primary.Addr(), replica.Addr(), func() {
		primary.Must("FAILOVER")
		awaitReplicas(replica, 1)
	}}
}

// StartPostgresPair starts two PostgreSQL servers. The switchover closes all connections to the
// primary, because PostgreSQL can only become a replica by restarting.
func StartPostgresPair(t TB) Pair {
	primary := StartPostgres(t, PostgresConfig{})
	replica := StartPostgres(t, PostgresConfig{Of: primary})

	return Pair{primary.URL(), primary.Addr(), replica.Addr(), func() {
		primary.Exec(fmt.Sprintf("ALTER SYSTEM SET primary_conninfo = 'host=127.0.0.1 port=%d user=postgres'", replica.port))
		primary.signal(syscall.SIGINT) // a fast shutdown, which sends the remaining WAL to the replica
		<-primary.ended
		replica.Promote()

		if err := chownAll(primary.write("data/standby.signal", ""), primary.user); err != nil {
			t.Fatalf("%v", err)
		}
		primary.Restart()
	}}
}

// StartMariaDBPair starts two MariaDB servers. The URL names an unprivileged user, because root
// ignores read_only.
func StartMariaDBPair(t TB) Pair {
	primary := StartMariaDB(t, MariaDBConfig{Args: []string{"--server-id=1", "--log-bin", "--log-slave-updates"}})
	replica := StartMariaDB(t, MariaDBConfig{Args: []string{"--server-id=2", "--log-bin", "--log-slave-updates", "--read-only"}})

	replica.replicateFrom(primary)
	primary.Exec("CREATE USER job IDENTIFIED BY 'secret'")
	primary.Exec("GRANT ALL ON " + Database + ".* TO job")

	return Pair{primary.URLFor("job", "secret"), primary.Addr(), replica.Addr(), func() {
		primary.Exec("SET GLOBAL read_only = 1")
		await(t, "replication", func() error {
			if got, want := replica.position(), primary.position(); got != want {
				return fmt.Errorf("the replica is at %s, and the primary at %s", got, want)
			}
			return nil
		})

		replica.Exec("STOP SLAVE")
		replica.Exec("SET GLOBAL read_only = 0")
		primary.replicateFrom(replica)
	}}
}

func (m *MariaDB) replicateFrom(primary *MariaDB) {
	m.SetPrimary(primary.Addr())
	m.Exec("CHANGE MASTER TO master_use_gtid=current_pos")
	m.Exec("START SLAVE")
}

// position returns the id of the last transaction that the server has applied.
func (m *MariaDB) position() (gtid string) {
	if err := m.db.QueryRow("SELECT @@gtid_current_pos").Scan(&gtid); err != nil {
		m.t.Fatalf("%s: %v", m.name, err)
	}
	return gtid
}
