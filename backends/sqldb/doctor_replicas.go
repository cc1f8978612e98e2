package sqldb

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/internal/manual"
)

// The remedies for replicas contain no statements to paste, because the settings can block the
// writes of every application on the server.
const (
	lagging = "promoting a lagging replica can lose a lease or the record of a success, so a job may run twice"
	costly  = ", because safe values block every application's writes while no replica responds"
)

// postgresReplicas checks for asynchronous replicas, and needs no special privilege. It ignores
// logical subscribers, backups and WAL archivers, because they cannot be promoted. If an archiver
// can acknowledge a commit in place of a replica, the commit does not count as waiting.
var postgresReplicas = setting{
	check: "replicas",
	query: `SELECT n || ' connected, and commits wait for ' || CASE WHEN waits THEN names ELSE 'none' END ||
			CASE WHEN waits AND archiver_counts THEN ', which includes a WAL archiver' ELSE '' END,
			n = 0 OR (waits AND NOT archiver_counts)
		FROM current_setting('synchronous_standby_names') names,
		LATERAL (SELECT count(*) FILTER (WHERE NOT archiver) AS n,
				count(*) FILTER (WHERE archiver AND (strpos(names, '*') > 0 OR strpos(names, application_name) > 0)) > 0 AS archiver_counts
			FROM pg_stat_replication, LATERAL (SELECT application_name IN ('pg_receivewal', 'barman_receive_wal') AS archiver) kind
			WHERE application_name NOT IN ('pg_basebackup', 'barman_streaming_backup')
				AND pid NOT IN (SELECT active_pid FROM pg_replication_slots WHERE slot_type = 'logical' AND active)) replicas,
		LATERAL (SELECT names <> '' AND current_setting('synchronous_commit') NOT IN ('off', 'local') AS waits) commits`,
	remedy: lagging + "; if you have a standby that may be promoted, read " + manual.PostgresFailover +
		" before changing synchronous_standby_names and synchronous_commit" + costly,
}

const (
	mysqlReplicaStatus = "SHOW GLOBAL STATUS WHERE Variable_name IN ('Slaves_connected', " +
		"'Rpl_semi_sync_master_status', 'Rpl_semi_sync_source_status', 'Rpl_semi_sync_master_clients', 'Rpl_semi_sync_source_clients')"
	mysqlReplicaThreads = "SELECT CAST(COUNT(*) AS CHAR) FROM information_schema.processlist WHERE command LIKE 'Binlog Dump%'"

	// shortestSafeTimeout is the shortest wait for a replica that is expected to outlast a stall.
	shortestSafeTimeout = 24 * time.Hour
)

// checkMySQLReplicas warns about asynchronous replicas, and about semi-synchronous replication that
// can lose a commit.
func (s *Store) checkMySQLReplicas(ctx context.Context) backends.Check {
	connected, waits, err := s.countMySQLReplicas(ctx)
	if err != nil {
		return s.notChecked("replicas", err)
	}
	variables, err := s.readSemiSync(ctx)
	if err != nil {
		return s.notChecked("replicas", err)
	}

	check := backends.Checked(s, "replicas", fmt.Sprintf("%d connected, and commits do not wait for a replica", connected), nil)
	switch {
	case connected < 0:
		check.Cause = "either no replicas are connected, or the user lacks the PROCESS privilege needed to list them"
	case waits:
		check.Cause = fmt.Sprintf("%d connected, and commits wait for a replica", connected)
	}

	switch unsafe := variables.unsafe(); {
	case variables.is("enabled", "ON") && len(unsafe) > 0:
		check.Remedy = "a failover can still repeat a job, because " + strings.Join(unsafe, " and ") +
			"; read " + manual.MySQLFailover + " before changing the settings" + costly
	case connected > 0 && !waits:
		check.Remedy = lagging + "; read " + manual.MySQLFailover + " before configuring semi-synchronous replication" + costly
	}
	return check
}

// countMySQLReplicas returns -1 if it cannot distinguish a server without replicas from a missing
// privilege. MariaDB reports the number of replicas to every user. MySQL does so only for
// semi-synchronous replicas, and listing the threads of the others requires the PROCESS privilege.
func (s *Store) countMySQLReplicas(ctx context.Context) (connected int, waits bool, _ error) {
	status, err := s.send(ctx, mysqlReplicaStatus)
	if err != nil {
		return 0, false, err
	}

	complete := false
	for _, row := range status {
		n, _ := strconv.Atoi(string(row[1])) // 0 for ON and OFF
		connected, waits = max(connected, n), waits || string(row[1]) == "ON"
		complete = complete || string(row[0]) == "Slaves_connected"
	}
	if complete {
		return connected, waits, nil
	}

	threads, err := s.send(ctx, mysqlReplicaThreads)
	for _, row := range threads {
		n, _ := strconv.Atoi(string(row[0])) // the server returns an integer
		connected = max(connected, n)
	}
	if connected == 0 {
		return -1, waits, err
	}
	return connected, waits, nil
}

// unsafe describes the variables that let a commit succeed, or be read, before a replica has it.
func (v semiSyncVariables) unsafe() (found []string) {
	for name, value := range v {
		milliseconds, _ := strconv.ParseUint(value, 10, 64) // used only for the timeout

		timesOut := strings.HasSuffix(name, "_timeout") && milliseconds < uint64(shortestSafeTimeout.Milliseconds())
		showsEarly := strings.HasSuffix(name, "_wait_point") && value != "AFTER_SYNC"
		needsNoReplica := strings.Contains(name, "_wait_no_") && value == "OFF"
		if timesOut || showsEarly || needsNoReplica {
			found = append(found, name+" is "+value)
		}
	}

	slices.Sort(found)
	return found
}
