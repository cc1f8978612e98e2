package sqldb_test

import (
	"fmt"
	"net"
	"strings"
	"testing"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/backendtest"
	"github.com/lockrun/lockrun/internal/testkit/testserver"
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
	_, port, _ := net.SplitHostPort(primary.Addr())
	replica.Exec("CHANGE MASTER TO MASTER_HOST = '127.0.0.1', MASTER_USER = 'root', MASTER_PORT = " + port)
	replica.Exec("START SLAVE")
	awaitReplicas(t, s, "1 connected", true)

	primary.Exec("SET GLOBAL rpl_semi_sync_master_enabled = ON")
	awaitReplicas(t, s, "1 connected", false)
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
