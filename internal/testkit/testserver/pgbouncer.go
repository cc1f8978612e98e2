package testserver

import (
	"fmt"
	"strings"
)

// PgBouncer is a connection pooler in transaction mode. All its clients share one server session.
type PgBouncer struct{ *Process }

// StartPgBouncer starts a pooler in front of a server. settings are lines for its configuration
// file, which override the defaults.
func StartPgBouncer(t TB, server *Postgres, settings ...string) *PgBouncer {
	t.Helper()
	Need(t, "pgbouncer")

	b := &PgBouncer{Process: prepare(t, "pgbouncer")}
	users := b.write("users.txt", `"postgres" "secret"`+"\n")
	config := b.write("pgbouncer.ini", fmt.Sprintf(`[databases]
%s = host=127.0.0.1 port=%d

[pgbouncer]
listen_addr = 127.0.0.1
listen_port = %d
unix_socket_dir =
auth_type = md5
auth_file = %s
pool_mode = transaction
default_pool_size = 1
max_client_conn = 500
%s
`, Database, server.port, b.port, users, strings.Join(settings, "\n")))

	b.user = "postgres" // it refuses to run as root
	b.argv = []string{find("pgbouncer"), config}
	run(b.Process)

	return b
}

// URL returns the backend URL of the pooler. The password is "secret".
func (b *PgBouncer) URL() string { return databaseURL("postgres", b.Addr(), "postgres", "secret") }
