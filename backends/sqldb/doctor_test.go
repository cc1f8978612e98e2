package sqldb_test

import (
	"fmt"
	"net"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/backendtest"
	"github.com/lockrun/lockrun/internal/testkit/testserver"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

// awaitReplicas waits until Doctor's check of the replicas reports cause, with a remedy if and only
// if advises is true.
func awaitReplicas(t *testing.T, s backends.Store, cause string, advises bool) {
	t.Helper()

	backendtest.Await(t, fmt.Sprintf("doctor's check of the replicas to report %q (with advice: %v)", cause, advises), func() bool {
		for _, c := range s.(backends.Doctor).Doctor(t.Context()) {
			if c.Check == "replicas" {
				return c.OK && strings.Contains(c.Cause, cause) && (c.Remedy != "") == advises
			}
		}
		return false
	})
}

// The user has only the privileges that a job needs.
func TestDoctorDetectsPostgresReplica(t *testing.T) {
	t.Parallel()
	primary := testserver.StartPostgres(t, testserver.PostgresConfig{})
	primary.Exec("CREATE ROLE clerk LOGIN PASSWORD 'secret'; ALTER DEFAULT PRIVILEGES GRANT SELECT, INSERT, UPDATE, DELETE ON TABLES TO clerk")
	table := strings.Replace(createTable(t, primary.URL()), "postgres@", "clerk:secret@", 1)

	s := driver.Open(t, table)
	awaitReplicas(t, s, "0 connected", false)

	testserver.StartPostgres(t, testserver.PostgresConfig{Of: primary})
	awaitReplicas(t, s, "1 connected", true)

	primary.Exec("ALTER SYSTEM SET synchronous_standby_names = '*'")
	primary.Exec("SELECT pg_reload_conf()")
	awaitReplicas(t, s, "1 connected", false)

	primary.Exec("ALTER ROLE clerk SET synchronous_commit = local")
	awaitReplicas(t, driver.Open(t, table), "1 connected", true)
}

func TestDoctorDetectsMariaDBReplica(t *testing.T) {
	t.Parallel()
	primary := testserver.StartMariaDB(t, testserver.MariaDBConfig{Args: []string{"--log-bin=log", "--server-id=1"}})
	primary.Exec("CREATE USER clerk IDENTIFIED BY 'secret'")
	primary.Exec("GRANT SELECT, INSERT, UPDATE, DELETE ON lockrun.* TO clerk")

	s := driver.Open(t, strings.Replace(createTable(t, primary.URL()), "root@", "clerk:secret@", 1))
	awaitReplicas(t, s, "0 connected", false)

	replica := testserver.StartMariaDB(t, testserver.MariaDBConfig{Args: []string{"--server-id=2", "--rpl-semi-sync-slave-enabled"}})
	replica.SetPrimary(primary.Addr())
	replica.Exec("START SLAVE")
	awaitReplicas(t, s, "1 connected", true)

	primary.Exec("SET GLOBAL rpl_semi_sync_master_enabled = ON")
	primary.Exec("SET GLOBAL rpl_semi_sync_master_wait_no_slave = OFF")
	wantAdvice(t, s, "because rpl_semi_sync_master_timeout is 10000 and rpl_semi_sync_master_wait_no_slave is OFF and "+
		"rpl_semi_sync_master_wait_point is AFTER_COMMIT; read docs/backends/mysql.md#failover")

	applyManual(t, primary, "MariaDB")
	awaitReplicas(t, s, "1 connected, and commits wait", false)

	// An asynchronous replica cannot acknowledge a commit in place of the semi-synchronous one.
	second := testserver.StartMariaDB(t, testserver.MariaDBConfig{Args: []string{"--server-id=3"}})
	second.SetPrimary(primary.Addr())
	second.Exec("START SLAVE")
	awaitReplicas(t, s, "2 connected, and commits wait for a replica", false)

	second.Exec("STOP SLAVE")
	second.Exec("SET GLOBAL rpl_semi_sync_slave_enabled = ON")
	second.Exec("START SLAVE")
	awaitReplicas(t, s, "2 connected, and commits wait for any 1 of 2", true)
	wantAdvice(t, s, "promote only the replica that has received the most")
}

// wantAdvice checks Doctor's advice on replicas, which must contain no statement.
func wantAdvice(t *testing.T, s backends.Store, text string) {
	t.Helper()

	for _, c := range s.(backends.Doctor).Doctor(t.Context()) {
		if c.Check == "replicas" && (!c.OK || !strings.Contains(c.Remedy, text) || strings.Contains(c.Remedy, "SET ")) {
			t.Errorf("got %+v, want the advice %q", c, text)
		}
	}
}

// applyManual sets the variables that the manual's table lists for a server, MySQL or MariaDB.
func applyManual(t *testing.T, primary *testserver.MariaDB, server string) {
	rows := regexp.MustCompile("(?m)^\\| `(rpl_\\w+)` \\| `(rpl_\\w+)` \\| `(\\w+)` \\|").FindAllStringSubmatch(testutil.ReadFile(t, "../../docs/backends/mysql.md"), -1)
	for _, row := range rows {
		name := map[string]string{"MySQL": row[1], "MariaDB": row[2]}[server]
		primary.Exec("SET GLOBAL " + name + " = " + row[3])
	}
}

// The user lacks the PROCESS privilege.
func TestDoctorChecksSemiSynchronousMySQL(t *testing.T) {
	t.Parallel()
	servers, primary := testserver.ReplicateMySQL(t, "rpl_semi_sync_source_wait_no_replica = OFF")

	s := driver.Open(t, createTable(t, servers.URL))
	awaitReplicas(t, s, "1 connected, and commits wait", true)
	wantAdvice(t, s, "because rpl_semi_sync_source_timeout is 10000 and rpl_semi_sync_source_wait_no_replica is OFF; read")

	applyManual(t, primary, "MySQL")
	awaitReplicas(t, s, "1 connected, and commits wait", false)

	second := testserver.StartMySQL(t, testserver.MariaDBConfig{Args: []string{"--server-id=3",
		"--plugin-load-add=semisync_replica.so", "--rpl-semi-sync-replica-enabled"}})
	_, port, _ := net.SplitHostPort(primary.Addr())
	second.Exec("CHANGE REPLICATION SOURCE TO SOURCE_HOST = '127.0.0.1', SOURCE_USER = 'root', SOURCE_PORT = " + port)
	second.Exec("START REPLICA IO_THREAD")
	awaitReplicas(t, s, "2 connected, and commits wait for any 1 of 2", true)
	wantAdvice(t, s, "promote only the replica that has received the most")

	primary.Exec("SET GLOBAL rpl_semi_sync_source_wait_for_replica_count = 2")
	awaitReplicas(t, s, "2 connected, and commits wait", false)
}

func TestDoctorIgnoresWALArchiver(t *testing.T) {
	t.Parallel()
	primary := testserver.StartPostgres(t, testserver.PostgresConfig{Access: "local replication postgres trust", Args: []string{"-c", "wal_keep_size=64MB"}})
	primary.Exec("CREATE ROLE clerk LOGIN PASSWORD 'secret'; ALTER DEFAULT PRIVILEGES GRANT SELECT, INSERT, UPDATE, DELETE ON TABLES TO clerk")
	s := driver.Open(t, strings.Replace(createTable(t, primary.URL()), "postgres@", "clerk:secret@", 1))

	archiver := exec.CommandContext(t.Context(), "sh", "-c", "exec "+primary.Client("pg_receivewal")+" --synchronous --no-loop -D "+t.TempDir())
	testutil.Check(t, archiver.Start())
	t.Cleanup(func() { _ = archiver.Wait() }) // it has been killed
	backendtest.Await(t, "the archiver to connect", func() bool { return primary.Value("SELECT count(*) FROM pg_stat_replication") == "1" })
	awaitReplicas(t, s, "0 connected", false)

	testserver.ReplicatePostgres(t, primary)
	awaitReplicas(t, s, `1 connected, and commits wait for "standby1"`, false)

	primary.Exec("ALTER SYSTEM SET synchronous_standby_names = '*'")
	primary.Exec("SELECT pg_reload_conf()")
	awaitReplicas(t, s, "includes a WAL archiver", true)
}

func TestDoctorDetectsMySQLReplica(t *testing.T) {
	t.Parallel()
	primary := testserver.StartMySQL(t, testserver.MariaDBConfig{Args: []string{"--server-id=1"}})

	s := driver.Open(t, createTable(t, primary.URL()))
	awaitReplicas(t, s, "the PROCESS privilege", false)

	replica := testserver.StartMySQL(t, testserver.MariaDBConfig{Args: []string{"--server-id=2"}})
	_, port, _ := net.SplitHostPort(primary.Addr())
	replica.Exec("CHANGE REPLICATION SOURCE TO SOURCE_HOST = '127.0.0.1', SOURCE_USER = 'root', SOURCE_PORT = " + port)
	replica.Exec("START REPLICA IO_THREAD")
	awaitReplicas(t, s, "1 connected", true)
}

// The user has only the privileges that a job needs.
func TestDoctorCountsTheClientsThatCanAcknowledge(t *testing.T) {
	t.Parallel()
	primary := testserver.StartPostgres(t, testserver.PostgresConfig{Args: []string{"-c", "wal_level=logical"}})
	primary.Exec("CREATE ROLE clerk LOGIN PASSWORD 'secret'; ALTER DEFAULT PRIVILEGES GRANT SELECT, INSERT, UPDATE, DELETE ON TABLES TO clerk")
	s := driver.Open(t, strings.Replace(createTable(t, primary.URL()), "postgres@", "clerk:secret@", 1))

	startStandby := func(name string) {
		testserver.StartPostgres(t, testserver.PostgresConfig{Of: primary, Args: []string{"-c", "cluster_name=" + name}})
	}
	with := func(names, finding string, advises bool) {
		t.Helper()
		primary.Exec("ALTER SYSTEM SET synchronous_standby_names = '" + names + "'")
		primary.Exec("SELECT pg_reload_conf()")
		awaitReplicas(t, s, "commits wait for "+names+finding, advises)
	}

	_, port, _ := net.SplitHostPort(primary.Addr())
	primary.Exec("CREATE PUBLICATION changes")
	testserver.StartPostgres(t, testserver.PostgresConfig{}).
		Exec("CREATE SUBSCRIPTION reports CONNECTION 'host=127.0.0.1 user=postgres dbname=lockrun port=" + port + "' PUBLICATION changes")
	startStandby("15/main")

	with("*", ", which includes a logical subscriber", true)
	with(`"15/main"`, "", false)

	startStandby("15/MAIN")
	with(`"15/main"`, ", which matches 2 replication clients", true)
	with(`2 ("15/main")`, "", false)
}

func TestDoctorNamesTheWaitForAMissingReplica(t *testing.T) {
	t.Parallel()

	t.Run("PostgreSQL", func(t *testing.T) {
		t.Parallel()
		lonePostgres(t).testHungDoctor(t, "table schema index writing rights read_only replicas")
	})

	for format, checks := range map[string]string{
		"ROW":   "table schema index writing rights read_only replicas",
		"MIXED": "table schema index writing replicas", // even the test of the privileges hangs
	} {
		t.Run("MariaDB, "+format, func(t *testing.T) {
			t.Parallel()
			p, m := loneMariaDB(t, "AFTER_SYNC")
			m.Exec("SET GLOBAL binlog_format = " + format)
			p.testHungDoctor(t, checks)
		})
	}
}

// testHungDoctor expects Doctor to blame the missing replica, and to report only the given checks.
func (p lonePrimary) testHungDoctor(t *testing.T, checks string) {
	p.stall()
	defer p.resume()

	var names []string
	found := map[string]backends.Check{}
	for _, c := range driver.Open(t, p.url).(backends.Doctor).Doctor(backendtest.Within(t, 5*time.Second)) {
		names = append(names, c.Check)
		found[c.Check] = c
	}

	if got := strings.Join(names, " "); got != checks {
		t.Errorf("got the checks %q, want %q", got, checks)
	}
	if c := found["writing"]; c.OK || !strings.Contains(c.Cause, "wait for a synchronous") || strings.Contains(c.Remedy, "address") {
		t.Errorf("got %+v, want a failure that names the wait", c)
	}
	if c := found["replicas"]; !strings.HasPrefix(c.Cause, "0 connected") || c.Remedy == "" {
		t.Errorf("got %+v, want advice about the missing replica", c)
	}
}

// The user has only the privileges that a job needs.
func TestDoctorWarnsOfConnectionControlWithALimit(t *testing.T) {
	t.Parallel()
	m := testserver.StartMySQL(t, testserver.MariaDBConfig{Args: []string{"--skip-log-bin", "--innodb-flush-log-at-trx-commit=1"}})
	url := limitedAccount(t, m)
	const advice = "^advice limit: Connection Control is active, .* limited to %d connections; .*mysql.md#set-it-up$"

	wantNoLimitCheck(t, url)
	m.Exec("INSTALL PLUGIN connection_control SONAME 'connection_control.so'")
	backendtest.Findings(t, driver.Open(t, url), fmt.Sprintf(advice, 80))

	m.Exec("ALTER USER clerk WITH MAX_USER_CONNECTIONS 0")
	wantNoLimitCheck(t, url)

	m.Exec("SET GLOBAL max_user_connections = 60")
	backendtest.Findings(t, driver.Open(t, url), fmt.Sprintf(advice, 60))

	m.Exec("SET GLOBAL connection_control_failed_connections_threshold = 0")
	wantNoLimitCheck(t, url)

	if !strings.Contains(testutil.ReadFile(t, "../../docs/backends/mysql.md"), "\n## Set it up\n") {
		t.Error("the manual lacks the section that the advice cites")
	}
}

func TestDoctorAcceptsALimitOnMariaDB(t *testing.T) {
	t.Parallel()
	wantNoLimitCheck(t, limitedAccount(t, testserver.StartMariaDB(t, testserver.MariaDBConfig{})))
}

// limitedAccount returns the URL of a new table, with a user who is limited to 80 connections.
func limitedAccount(t *testing.T, m *testserver.MariaDB) string {
	m.Exec("CREATE USER clerk IDENTIFIED BY 'secret' WITH MAX_USER_CONNECTIONS 80")
	m.Exec("GRANT SELECT, INSERT, UPDATE, DELETE ON lockrun.* TO clerk")
	return strings.Replace(createTable(t, m.URL()), "root@", "clerk:secret@", 1)
}

// wantNoLimitCheck expects Doctor to finish its other checks, and to report nothing about the limit.
func wantNoLimitCheck(t *testing.T, url string) {
	t.Helper()

	var names []string
	for _, c := range driver.Open(t, url).(backends.Doctor).Doctor(t.Context()) {
		names = append(names, c.Check)
	}

	const want = "table schema index writing rights read_only replicas durability binlog version engine size tls"
	if got := strings.Join(names, " "); got != want {
		t.Errorf("got the checks %q, want %q", got, want)
	}
}

func TestDoctorChecksTheBinaryLog(t *testing.T) {
	t.Parallel()

	for name, startServer := range map[string]func(testserver.TB, testserver.MariaDBConfig) *testserver.MariaDB{
		"MariaDB": testserver.StartMariaDB, "MySQL": testserver.StartMySQL,
	} {
		t.Run(name, func(t *testing.T) {
			open := func(args ...string) (*testserver.MariaDB, backends.Store) {
				m := startServer(t, testserver.MariaDBConfig{Args: append(args, "--server-id=1", "--innodb-flush-log-at-trx-commit=1")})
				return m, driver.Open(t, createTable(t, m.URL()))
			}

			_, s := open("--skip-log-bin", "--sync-binlog=0")
			backendtest.Findings(t, s, "^$")

			m, s := open("--log-bin=log", "--sync-binlog=1")
			backendtest.Findings(t, s, "^$")
			for _, commits := range []string{"0", "100"} {
				m.Exec("SET GLOBAL sync_binlog = " + commits)
				backendtest.Findings(t, s, "^advice binlog: sync_binlog="+commits+"; .*mysql.md#failover.*$")
			}
		})
	}
}
