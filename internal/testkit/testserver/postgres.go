package testserver

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"

	"github.com/jackc/pgx/v5/pgconn"
)

// PostgresConfig configures a server. Over TCP, every user but postgres needs a password.
type PostgresConfig struct {
	TLS    *Certs    // offer TLS
	Access string    // lines to prepend to pg_hba.conf: "hostssl all all all scram-sha-256"
	Args   []string  // more options, as on postgres' command line: "-c", "timezone=Asia/Kolkata"
	Of     *Postgres // if set, start as a read-only replica of this server
}

// Postgres is one PostgreSQL server.
type Postgres struct{ *Process }

const access = "\nlocal all all trust\nhost all postgres all trust\nhost replication postgres all trust\nhost all all all scram-sha-256\n"

// StartPostgres starts one server.
func StartPostgres(t TB, config PostgresConfig) *Postgres {
	t.Helper()
	Need(t, "postgres", "initdb")
	p := &Postgres{prepare(t, "postgres")}
	p.user = "postgres"
	p.argv = append([]string{find("postgres"), "-D", p.data(), "-p", fmt.Sprint(p.port), "-k", p.dir, "-c", "listen_addresses=127.0.0.1", "-c", "fsync=off",
		"-c", "full_page_writes=off", "-c", "max_connections=200", "-c", "shared_buffers=32MB"}, config.Args...)
	if c := config.TLS; c != nil {
		p.argv = append(p.argv, "-c", "ssl=on", "-c", "ssl_cert_file="+c.File, "-c", "ssl_key_file="+p.CopyKey(c))
	}
	p.fill = func() error { return p.copy(config) }
	p.ready = func() error { _, err := p.query("postgres", "SELECT 1"); return err }
	run(p.Process)
	t.Cleanup(func() { p.signalChildren(syscall.SIGCONT) }) // frozen children would not notice the server's exit
	if config.Of == nil {
		p.create()
	}
	return p
}

// CopyKey copies c's private key for the server's next start, and returns the path of the copy.
// PostgreSQL rejects a key file that other users can read.
func (p *Postgres) CopyKey(c *Certs) string {
	p.t.Helper()

	text, err := os.ReadFile(c.KeyFile)
	if err != nil {
		p.t.Fatalf("no key for PostgreSQL: %v", err)
	}

	return p.write("server.key", string(text))
}

// copy fills the data directory from an empty template, or from the primary.
func (p *Postgres) copy(config PostgresConfig) error {
	if config.Of != nil {
		err := errors.Join(chownAll(p.dir, "postgres"), os.Chmod(p.data(), 0o700))
		return errors.Join(err, runAs("postgres", find("pg_basebackup"), "-h", "127.0.0.1", "-p", fmt.Sprint(config.Of.port), "-U", "postgres", "-D", p.data(),
			"-R", "-X", "stream", "--checkpoint=fast", "--no-sync"))
	}
	version, _ := exec.Command(find("postgres"), "--version").Output()
	empty, err := template(versionName(string(version)), "postgres", func(dir string) error {
		return runAs("postgres", find("initdb"), "-D", dir, "-U", "postgres", "--auth=trust", "--encoding=UTF8", "--locale=C.UTF-8", "--no-sync")
	})
	if err != nil {
		return err
	}
	return errors.Join(os.CopyFS(p.data(), os.DirFS(empty)), os.Chmod(p.data(), 0o700),
		os.WriteFile(filepath.Join(p.data(), "pg_hba.conf"), []byte(config.Access+access), 0o600))
}

func (p *Postgres) create() {
	if _, err := p.query("postgres", "CREATE DATABASE "+Database); err != nil {
		p.t.Fatalf("%s: %v", p.name, err)
	}
}

// Socket is the path of the server's Unix socket.
func (p *Postgres) Socket() string { return filepath.Join(p.dir, fmt.Sprint(".s.PGSQL.", p.port)) }

// Client returns the shell command that runs one of PostgreSQL's client programs against this
// server, as postgres.
func (p *Postgres) Client(program string) string {
	p.t.Helper()
	Need(p.t, program)
	return fmt.Sprintf("env PATH=/usr/bin:/bin %s -h %s -p %d -U postgres", find(program), p.dir, p.port)
}

// URL returns the backend URL of this server, as postgres.
func (p *Postgres) URL() string { return p.URLFor("postgres", "") }

// URLFor returns the backend URL of this server for the given user.
func (p *Postgres) URLFor(user, password string) string {
	return databaseURL("postgres", p.Addr(), user, password)
}

// Exec runs statements as postgres. It fails the test on an error.
func (p *Postgres) Exec(statements string) {
	p.t.Helper()
	if _, err := p.query(Database, statements); err != nil {
		p.t.Fatalf("%s: %s: %v", p.name, statements, err)
	}
}

// Value runs a query as postgres, and returns the first column of its only row.
func (p *Postgres) Value(query string) string {
	p.t.Helper()

	results, err := p.query(Database, query)
	if err != nil || len(results[0].Rows) != 1 {
		p.t.Fatalf("%s: %s does not return one row: %v", p.name, query, err)
	}

	return string(results[0].Rows[0][0])
}

// RestartEmpty is Restart with an empty database.
func (p *Postgres) RestartEmpty() {
	p.t.Helper()
	p.Process.RestartEmpty()
	p.create()
}

// Promote turns a replica into a primary.
func (p *Postgres) Promote() { p.Exec("SELECT pg_promote(true, 60)") }

// Freeze suspends the server and its per-connection processes.
func (p *Postgres) Freeze() {
	p.t.Helper()
	p.Process.Freeze()
	p.signalChildren(syscall.SIGSTOP)
	for _, pid := range p.children() {
		await(p.t, p.name+" to freeze", func() error { return stopped(pid) })
	}
}

// Thaw resumes the processes that Freeze suspended.
func (p *Postgres) Thaw() {
	p.t.Helper()
	p.signalChildren(syscall.SIGCONT)
	p.Process.Thaw()
}

func (p *Postgres) signalChildren(s syscall.Signal) {
	for _, pid := range p.children() {
		_ = syscall.Kill(pid, s)
	}
}

// query executes SQL over the Unix socket, which bypasses any Proxy.
func (p *Postgres) query(database, text string) ([]*pgconn.Result, error) {
	ctx, cancel := context.WithTimeout(context.Background(), waitTimeout)
	defer cancel()
	c, err := pgconn.Connect(ctx, fmt.Sprintf("host=%s port=%d user=postgres dbname=%s sslmode=disable", p.dir, p.port, database))
	if err != nil {
		return nil, err
	}
	defer c.Close(ctx)
	return c.Exec(ctx, text).ReadAll()
}
