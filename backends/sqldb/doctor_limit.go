package sqldb

import (
	"context"
	"strings"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/internal/manual"
)

// mysqlLimit uses SHOW, because selecting a variable that the server lacks is an error. The session's
// max_user_connections is the account's limit, or else the server's. The other two variables belong
// to the Connection Control plugin and component.
const mysqlLimit = "SHOW SESSION VARIABLES WHERE Variable_name IN ('max_user_connections', " +
	"'connection_control_failed_connections_threshold', 'component_connection_control.failed_connections_threshold')"

// checkLimit warns if MySQL counts a refusal at the connection limit as a failed login. The server
// then delays lockrun's logins, and delayed connections ignore the limit and outlive their clients.
func (s *Store) checkLimit(ctx context.Context) []backends.Check {
	rows, _ := s.send(ctx, mysqlLimit) // most servers have no such hazard, so an error is not reported

	limit, delaysLogins := "", false
	for _, row := range rows {
		switch name, value := string(row[0]), string(row[1]); {
		case value == "0": // disabled
		case strings.HasSuffix(name, "_threshold"):
			delaysLogins = true
		default:
			limit = value
		}
	}
	if limit == "" || !delaysLogins {
		return nil
	}

	return []backends.Check{{Backend: s.name, Check: "limit", OK: true,
		Cause: "Connection Control is active, and this user is limited to " + limit + " connections",
		Remedy: "refusals at the limit count as failed logins, so after a stall lockrun's delayed logins can fill the server " +
			"and lock out every application; read " + manual.MySQLLimit}}
}
