package testserver

import (
	"database/sql"
	"errors"
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/go-sql-driver/mysql"
)

// Database names the empty database on every MariaDB, MySQL and PostgreSQL server.
const Database = "lockrun"

// MariaDBConfig configures a server. The user root needs no password.
type MariaDBConfig struct {
	TLS   *Certs    // offer TLS; add --require-secure-transport to Args to require it
	Env   []string  // "TZ=Europe/Berlin"
	Clock time.Time // if set, the server's clock starts here (libfaketime), and keeps running across restarts
	Args  []string  // more options, as on mariadbd's command line: "--default-time-zone=+05:30"
}

// MariaDB is one MariaDB or MySQL server.
type MariaDB struct {
	*Process
	db *sql.DB
}

// innodbOptions shrink the data files, which are copied at every start, from 114 MB to 24 MB. A
// server must run with the options that its files were created with.
var innodbOptions = []string{"--innodb-log-file-size=8M", "--innodb-data-file-path=ibdata1:5M:autoextend",
	"--innodb-autoextend-increment=1", "--innodb-buffer-pool-size=64M"}

const ariaOption = "--aria-log-file-size=8M" // likewise, for MariaDB only

// StartMariaDB starts one server from a cached copy of an empty database.
func StartMariaDB(t TB, config MariaDBConfig) *MariaDB {
	t.Helper()
	m := newMariaDB(t, config)
	run(m.Process)
	return m
}

func newMariaDB(t TB, config MariaDBConfig) *MariaDB {
	t.Helper()
	Need(t, "mariadbd", "mariadb-install-db")
	version, _ := exec.Command(find("mariadbd"), "--no-defaults", "--version").Output()
	data, err := template("mariadb-"+versionName(string(version)), "mysql", func(dir string) error {
		script := filepath.Join(dir, "lockrun.sql")
		if err := os.WriteFile(script, []byte("CREATE DATABASE "+Database+";\n"), 0o644); err != nil {
			return err
		}
		return errors.Join(runAs("mysql", append([]string{find("mariadb-install-db"), "--no-defaults", "--datadir=" + dir, "--skip-test-db", "--skip-name-resolve",
			"--auth-root-authentication-method=normal", "--extra-file=" + script, tmpdirOption(t, "mysql"), ariaOption}, innodbOptions...)...), os.Remove(script))
	})
	if err != nil {
		t.Fatalf("preparing the data of MariaDB: %v", err)
	}

	argv := []string{find("mariadbd"), "--no-defaults", ariaOption}
	if config.TLS == nil {
		argv = append(argv, "--skip-ssl") // since 11.4, MariaDB would generate a certificate
	}
	return newDatabase(t, config, "mysql", data, argv)
}

// tmpdirOption gives a process of the named user its own temporary directory. At startup, MariaDB
// and MySQL delete all temporary tables in that directory, even those of other servers.
func tmpdirOption(t TB, user string) string {
	t.Helper()
	dir := newDir(t)
	if err := chownAll(dir, user); err != nil {
		t.Fatalf("%v", err)
	}
	return "--tmpdir=" + dir
}

// newDatabase prepares a server with a copy of data. Its commits survive kill -9, but not a power
// cut.
func newDatabase(t TB, config MariaDBConfig, user, data string, argv []string) *MariaDB {
	t.Helper()
	argv = append(argv, tmpdirOption(t, user))
	m := &MariaDB{Process: prepare(t, filepath.Base(argv[0]))}
	m.user, m.env = user, config.Env
	m.argv = append(append(argv, innodbOptions...), "--datadir="+m.data(), "--socket="+m.Socket(), fmt.Sprint("--port=", m.port), "--bind-address=127.0.0.1",
		"--pid-file="+filepath.Join(m.dir, "pid"), "--skip-name-resolve", "--innodb-flush-log-at-trx-commit=2", "--max-connections=300",
		"--innodb-buffer-pool-load-at-startup=OFF")
	if c := config.TLS; c != nil {
		m.argv = append(m.argv, "--ssl-ca="+c.File, "--ssl-cert="+c.File, "--ssl-key="+c.KeyFile)
	}
	if !config.Clock.IsZero() {
		Need(t, "libfaketime.so.1")
		// Use an offset, because a fixed time would repeat after a restart. The monotonic clock
		// stays real, for timed waits.
		m.env = append(m.env, "LD_PRELOAD="+find("libfaketime.so.1"), "FAKETIME_DONT_FAKE_MONOTONIC=1",
			fmt.Sprintf("FAKETIME=%+.3f", time.Until(config.Clock).Seconds()))
	}
	m.argv = append(m.argv, config.Args...)
	if slices.Contains(config.Args, "--skip-name-resolve=OFF") { // MySQL ignores the option's value
		m.argv = slices.DeleteFunc(m.argv, func(arg string) bool { return strings.HasPrefix(arg, "--skip-name-resolve") })
	}
	m.fill = func() error { return os.CopyFS(m.data(), os.DirFS(data)) }
	c := mysql.NewConfig()
	c.User, c.Net, c.Addr, c.DBName, c.Timeout, c.ReadTimeout = "root", "unix", m.Socket(), Database, 5*time.Second, waitTimeout
	c.Logger = &mysql.NopLogger{} // do not log connection errors after a server is killed
	connector, err := mysql.NewConnector(c)
	if err != nil {
		t.Fatalf("%v", err)
	}
	m.db = sql.OpenDB(connector)
	t.Cleanup(func() { m.db.Close() })
	m.ready = m.db.Ping
	return m
}

// versionName turns the output of --version into a file name.
func versionName(version string) string {
	return strings.Join(strings.FieldsFunc(version, func(r rune) bool { return r < '0' || r > 'z' }), "-")
}

// Socket is the path of the server's Unix socket.
func (m *MariaDB) Socket() string { return filepath.Join(m.dir, "s") }

// URL returns the backend URL of this server, as root.
func (m *MariaDB) URL() string { return m.URLFor("root", "") }

// URLFor returns the backend URL of this server for the given user.
func (m *MariaDB) URLFor(user, password string) string {
	return databaseURL("mysql", m.Addr(), user, password)
}

func databaseURL(scheme, addr, user, password string) string {
	u := &url.URL{Scheme: scheme, User: url.User(user), Host: addr, Path: "/" + Database}
	if password != "" {
		u.User = url.UserPassword(user, password)
	}
	return u.String()
}

// Values runs a query for one column as root, bypassing any Proxy. It fails the test on an error.
func (m *MariaDB) Values(query string) (all []string) {
	m.t.Helper()

	rows, err := m.db.Query(query)
	if err != nil {
		m.t.Fatalf("%s: %s: %v", m.name, query, err)
	}
	defer rows.Close()

	for rows.Next() {
		var value string
		err = errors.Join(err, rows.Scan(&value))
		all = append(all, value)
	}
	if err := errors.Join(err, rows.Err()); err != nil {
		m.t.Fatalf("%s: %s: %v", m.name, query, err)
	}
	return all
}

// Exec runs a statement as root, bypassing any Proxy. It fails the test on an error.
func (m *MariaDB) Exec(statement string) {
	m.t.Helper()
	if _, err := m.db.Exec(statement); err != nil {
		m.t.Fatalf("%s: %s: %v", m.name, statement, err)
	}
}
