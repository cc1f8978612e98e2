package main

import (
	"context"
	"database/sql"
	"fmt"
	"os"
	"regexp"
	"strings"

	"github.com/lockrun/lockrun/internal/testkit/testserver"
)

// A table lock cell locks lockrun's table, as a dump does. Each retry then leaves a waiting thread
// on the server, so only the limit on the manual's account keeps connections free for other clients.
const tableLock kind = "table lock"

const (
	defaultMaxConnections = 151

	lockedKeys  = 10
	hostsPerKey = 3
)

// tableLockCells omits MariaDB, which ends a thread that waits for a table lock once its client has
// disconnected.
func tableLockCells() []*cell {
	return []*cell{{store: store{name: "MySQL 8.4"}, kind: tableLock, custom: playTableLock}}
}

func playTableLock(h *host) {
	server := testserver.StartMySQL(h, testserver.MariaDBConfig{Args: []string{fmt.Sprint("--max-connections=", defaultMaxConnections)}})
	h.followMySQLRecipe(server)
	server.Exec("CREATE USER application")

	application := h.openMySQL("application@tcp(" + server.Addr() + ")/")
	application.SetMaxIdleConns(0) // each ping logs in again

	dump, err := h.openMySQL("root@unix(" + server.Socket() + ")/").Conn(context.Background())
	h.must(err)
	defer dump.Close()
	_, err = dump.ExecContext(context.Background(), "LOCK TABLES jobs.lockrun READ")
	h.must(err)

	attempts := func() (n int) {
		var name string
		h.must(dump.QueryRowContext(context.Background(), "SHOW GLOBAL STATUS LIKE 'Connections'").Scan(&name, &n))
		return n
	}
	before, logins := attempts(), 0

	runs := map[string][]*process{}
	for i := range lockedKeys * hostsPerKey {
		key := fmt.Sprint("job-", i%lockedKeys)
		runs[key] = append(runs[key], h.spawn(key, "--key", key, "--holder", fmt.Sprint("host-", i/lockedKeys),
			"--run-id", "1", "--standby", "4m", "--", "sh", "-c", "echo ran >>"+key))
	}

	// Keep the lock until lockrun has retried often enough to fill the server several times. Wait in
	// steps, because await has a time limit.
	for n := 0; n <= 4*defaultMaxConnections; n += 50 {
		h.await("lockrun reconnects", func() bool {
			if err := application.Ping(); err != nil {
				h.Fatalf("the application cannot log in: %v", err)
			}
			logins++
			return attempts()-before-logins > n
		})
	}

	for key := range runs {
		if h.read(key) != "" {
			h.Fatalf("the table lock did not prevent %s from starting", key)
		}
	}
	_, err = dump.ExecContext(context.Background(), "UNLOCK TABLES")
	h.must(err)

	for key, hosts := range runs {
		codes := map[int]int{}
		for _, p := range hosts {
			codes[p.wait()]++
		}
		if h.read(key) != "ran\n" || codes[0] != 1 || codes[exitDone] != hostsPerKey-1 {
			h.Fatalf("%s wrote %q, and its hosts' exit codes were counted as %v", key, h.read(key), codes)
		}
	}
	h.must(application.Ping())
}

// followMySQLRecipe creates the database, the account and the table as the manual does.
func (h *host) followMySQLRecipe(server *testserver.MariaDB) {
	const page = "docs/backends/mysql.md"
	text, err := os.ReadFile(page)
	h.must(err)

	recipe := regexp.MustCompile("(?s)```sql\n(.*?)```").FindSubmatch(text)
	if recipe == nil {
		h.Fatalf("%s has no SQL block", page)
	}
	for statement := range strings.Lines(string(recipe[1])) {
		server.Exec(statement)
	}

	h.configure("mysql://lockrun@"+server.Addr()+"/jobs", fmt.Sprintf("password_file = %q\n", h.write("password", "a secret")))
	h.initStore()
}

func (h *host) openMySQL(dsn string) *sql.DB {
	db, err := sql.Open("mysql", dsn+"?timeout=30s&readTimeout=30s") // testserver links the driver
	h.must(err)
	h.Cleanup(func() { _ = db.Close() })
	return db
}
