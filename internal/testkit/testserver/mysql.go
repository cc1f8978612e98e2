package testserver

import (
	"errors"
	"os"
	"path/filepath"
)

const mysqlVersion = "8.4"

// mysqlRoot creates the database and lets root connect over TCP. That needs a separate account,
// because the server does not resolve 127.0.0.1 to localhost.
const mysqlRoot = `CREATE DATABASE ` + Database + `;
CREATE USER 'root'@'127.0.0.1';
GRANT ALL ON *.* TO 'root'@'127.0.0.1' WITH GRANT OPTION;
`

// StartMySQL starts one MySQL server.
func StartMySQL(t TB, config MariaDBConfig) *MariaDB {
	t.Helper()
	dir := fetched(t, "mysql") + "/env"
	argv := []string{filepath.Join(dir, "bin", "mysqld"), "--no-defaults", "--basedir=" + dir, "--lc-messages-dir=" + filepath.Join(dir, "share", "mysql"),
		"--sync-binlog=0", "--performance-schema=OFF", "--mysqlx=OFF"}
	if os.Getuid() == 0 { // no other user could reach the binary in root's cache
		argv = append(argv, "--user=root")
	}
	data, err := template("mysql-"+mysqlVersion+"-data", "", func(data string) error {
		script := filepath.Join(newDir(t), "init.sql")
		if err := os.WriteFile(script, []byte(mysqlRoot), 0o644); err != nil {
			return err
		}
		return runAs("", append(append(argv, innodbOptions...), "--datadir="+data, tmpdirOption(t, ""),
			"--initialize-insecure", "--init-file="+script)...)
	})
	if err != nil {
		t.Fatalf("preparing the data of MySQL: %v", err)
	}
	m := newDatabase(t, config, "", data, argv)

	// Remove auto.cnf so that each server generates its own UUID, as replication requires.
	copyData := m.fill
	m.fill = func() error { return errors.Join(copyData(), os.Remove(filepath.Join(m.data(), "auto.cnf"))) }

	run(m.Process)
	return m
}
