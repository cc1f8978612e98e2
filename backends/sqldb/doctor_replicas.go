package sqldb

import (
	"context"
	"fmt"
	"strconv"

	"github.com/lockrun/lockrun/backends"
)

const lagging = ": promoting a lagging replica can lose a lease or the record of a success, so a job may run twice"

// postgresReplicas checks for asynchronous replicas, and needs no special privilege. It ignores
// logical subscribers, because they cannot be promoted.
var postgresReplicas = setting{
	check: "replicas",
	query: `SELECT n || ' connected, and commits wait for ' || CASE WHEN waits THEN names ELSE 'none' END, n = 0 OR waits
		FROM (SELECT count(*) AS n FROM pg_stat_replication WHERE pid NOT IN
			(SELECT active_pid FROM pg_replication_slots WHERE slot_type = 'logical' AND active)) replicas,
		current_setting('synchronous_standby_names') names,
		LATERAL (SELECT names <> '' AND current_setting('synchronous_commit') NOT IN ('off', 'local') AS waits) commits`,
	remedy: "set synchronous_standby_names, and synchronous_commit=on, which makes all commits on the server wait for a replica" + lagging,
}

const (
	mysqlReplicaStatus = "SHOW GLOBAL STATUS WHERE Variable_name IN " +
		"('Slaves_connected', 'Rpl_semi_sync_master_status', 'Rpl_semi_sync_source_status')"
	mysqlReplicaThreads = "SELECT CAST(COUNT(*) AS CHAR) FROM information_schema.processlist WHERE command LIKE 'Binlog Dump%'"
)

// checkMySQLReplicas warns about asynchronous replicas. MariaDB reports the number of replicas to
// every user, whereas MySQL only lists their threads, which requires the PROCESS privilege.
func (s *Store) checkMySQLReplicas(ctx context.Context) backends.Check {
	status, err := s.send(ctx, mysqlReplicaStatus)
	if err != nil {
		return s.notChecked("replicas", err)
	}

	count, waits := "", false
	for _, row := range status {
		if name, value := string(row[0]), string(row[1]); name == "Slaves_connected" {
			count = value
		} else if value == "ON" {
			waits = true
		}
	}

	if count == "" {
		threads, err := s.send(ctx, mysqlReplicaThreads)
		if err != nil || len(threads) == 0 {
			return s.notChecked("replicas", err)
		}

		count = string(threads[0][0])
		if count == "0" {
			return backends.Checked(s, "replicas", "either no replicas are connected, or the user lacks the PROCESS privilege needed to list them", nil)
		}
	}

	connected, _ := strconv.Atoi(count) // the server returns an integer
	if waits {
		return backends.Checked(s, "replicas", fmt.Sprintf("%d connected, and commits wait for a replica", connected), nil)
	}

	check := backends.Checked(s, "replicas", fmt.Sprintf("%d connected, and commits do not wait for a replica", connected), nil)
	if connected > 0 {
		check.Remedy = "turn on semi-synchronous replication" + lagging
	}
	return check
}
