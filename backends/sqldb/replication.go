package sqldb

import (
	"context"
	"strings"
)

// semiSyncVariables maps the names of a MySQL primary's variables for semi-synchronous replication
// to their values. The names contain "master" or "source", depending on the server and its plugin.
type semiSyncVariables map[string]string

// readSemiSync needs no privilege. The result is empty if the server lacks the plugin.
func (s *Store) readSemiSync(ctx context.Context) (semiSyncVariables, error) {
	rows, err := s.send(ctx, "SHOW GLOBAL VARIABLES LIKE 'rpl_semi_sync_%'")

	all := semiSyncVariables{}
	for _, row := range rows {
		if name := string(row[0]); strings.Contains(name, "_master_") || strings.Contains(name, "_source_") {
			all[name] = string(row[1])
		}
	}
	return all, err
}

// is reports whether the variable whose name ends with suffix has the value.
func (v semiSyncVariables) is(suffix, value string) bool {
	return v["rpl_semi_sync_master_"+suffix] == value || v["rpl_semi_sync_source_"+suffix] == value
}

// needsRewrite is the store's replication.Check. PostgreSQL shows a commit whose wait for the
// standby was cancelled, and MariaDB shows one whose waiting connection was killed.
//
// With the wait point AFTER_COMMIT, a waiting commit has already released its row lock. Every
// rewrite would then hang on a connection of its own, so reads are believed, and Doctor warns.
func (s *Store) needsRewrite(ctx context.Context) bool {
	if s.isPostgres() {
		return true
	}

	variables, err := s.readSemiSync(ctx)
	return err != nil || (variables.is("enabled", "ON") && variables.is("wait_point", "AFTER_SYNC"))
}
