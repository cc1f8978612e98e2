package sqldb_test

import (
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/backendtest"
	"github.com/lockrun/lockrun/internal/testkit/testserver"
)

func TestURLs(t *testing.T) {
	backendtest.WrongURLs(t, driver, map[string]string{
		"mysql://h/db":                      "user",
		"mysql://u@h1,h2/db":                "one host",
		"mysql://u@h/db?socket=m.sock":      "absolute",
		"mysql://u@/db?socket=/":            "is a directory",
		"mysql://u@h/db?table=a.b":          "table",
		"mysql://u@h/db?ca=/none":           "/none",
		"mysql://u@h/db?ssl-mode=x":         "verify_identity",
		"mysql://u@h/db?ssl-mod=REQUIRED":   "unknown parameter",
		"postgres://u@h/db?sslmode=x":       "sslmode",
		"postgres://u@h/db?sslmod=require":  "unknown parameter",
		"postgres://u@h/db?schema=a%27b":    "name is invalid",
		"postgres://u@h/db?sslcrl=/crl":     "does not support sslcrl",
		"postgres://u@h/db?sslrootcert=/no": "URL: failed to configure TLS (unable to read CA file",

		"mysql://u@h/db?socket=/s&tls=true&server_name=x":                        "",
		"mysql2://u@h/db?reconnect=true&charset=utf8mb4":                         "",
		"postgresql://u.project@h:6543/db?pgbouncer=true&connection_limit=1":     "",
		"postgresql+asyncpg://u@h/db?ssl=require&connect_timeout=9&keepalives=1": "",

		"postgres://u@h/db?ssl=1&socket_timeout=5&pool_max_conn_lifetime=1h":         "",
		"mysql://u@h/db?sslMode=VERIFY_IDENTITY&enabledTLSProtocols=TLSv1.2,TLSv1.3": "",
		"mysql://u@h/db?allowNativePasswords=true&rejectReadOnly=true":               "",
		"mysql://u@h/db?enabledTLSProtocols=TLSv1.3":                                 "cannot be",
		"mysql://u@h/db?sslaccept=strict&sslcert=/none":                              "/none",

		"jdbc:postgresql://a,b/db?user=u&targetServerType=primary&loadBalanceHosts=true": "",
		"jdbc:postgresql://h/db?user=u&tcpKeepAlive=true&loginTimeout=2&socketTimeout=9": "",
		"jdbc:postgresql://a,b/db?user=u&targetServerType=secondary":                     "cannot be",
	})
}

// setenv sets variables like "A=1 B=2" until the test ends.
func setenv(t *testing.T, variables string) {
	for _, variable := range strings.Fields(variables) {
		name, value, _ := strings.Cut(variable, "=")
		t.Setenv(name, value)
	}
}

func TestEnvironmentDoesNotOverrideACompleteURL(t *testing.T) {
	setenv(t, "PGHOST=other PGPORT=6000 PGDATABASE=theirs PGUSER=job")

	for raw, want := range map[string]string{
		"postgres://u@h/db":         "postgres://h:5432/db",
		"postgres://u@a,[::1]:1/db": "postgres://a:5432,[::1]:1/db",
		"postgres://h":              "postgres://h:6000/theirs",
		"postgres://":               "postgres://other:6000/theirs",
	} {
		if got := driver.Open(t, raw).Name(); got != want {
			t.Errorf("%s resolves to %s, want %s", raw, got, want)
		}
	}
}

// connects checks that the URL raw works or, if want is not empty, that it fails with a permanent
// error containing want.
func connects(t *testing.T, raw, want string) {
	t.Helper()

	_, _, err := driver.Open(t, raw).Load(t.Context(), "k/x")
	if want == "" && err != nil || want != "" && (!backends.IsPermanent(err) || !strings.Contains(err.Error(), want)) {
		t.Errorf("%s: %v, want %q", raw, err, want)
	}
}

func TestMySQLTLS(t *testing.T) {
	t.Parallel()
	certs, other := testserver.NewCerts(t), testserver.NewCerts(t)
	m := testserver.StartMariaDB(t, testserver.MariaDBConfig{TLS: certs, Args: []string{"--require-secure-transport=ON"}})
	files := strings.NewReplacer("GOOD", certs.File, "OTHER", other.File)
	driver.Init(t, m.URL()+"?ca="+certs.File)

	for query, want := range map[string]string{
		"":                                "add tls=true",
		"ssl-mode=DISABLED":               "add tls=true",
		"ssl-mode=PREFERRED":              "",
		"ssl-mode=REQUIRED":               "",
		"tls=true":                        "ca=FILE",
		"sslaccept=strict":                "ca=FILE",
		"server_name=localhost":           "ca=FILE",
		`ssl={"rejectUnauthorized":true}`: "ca=FILE",
		"ssl-mode=VERIFY_CA&ssl-ca=OTHER": "ca=FILE",
		"ca=GOOD&server_name=localhost":   "",

		"useSSL=true&verifyServerCertificate=false":          "",
		"ssl-mode=VERIFY_CA&ssl-ca=GOOD&server_name=x":       "",
		"ssl-mode=VERIFY_IDENTITY&ssl-ca=GOOD&server_name=x": "not x",
	} {
		connects(t, m.URL()+"?"+files.Replace(query), want)
	}

	connects(t, "mariadb://root@/lockrun?socket="+m.Socket(), "")
	connects(t, "mysql://root@unix("+m.Socket()+")/lockrun", "")
}

// The user postgres may connect with or without TLS, the user strict only with TLS, and the user
// client only with a certificate.
func TestPostgresLogins(t *testing.T) {
	certs, other := testserver.NewCerts(t), testserver.NewCerts(t)
	p := testserver.StartPostgres(t, testserver.PostgresConfig{
		TLS:    certs,
		Access: "hostnossl all strict all reject\nhostssl all client all cert\nhost all client all reject",
		Args:   []string{"-c", "ssl_ca_file=" + certs.File},
	})
	p.Exec("CREATE ROLE strict SUPERUSER LOGIN PASSWORD 'pw'; CREATE ROLE client SUPERUSER LOGIN")
	driver.Init(t, p.URL())

	_, port, _ := net.SplitHostPort(p.Addr())
	services, socketDir := filepath.Join(t.TempDir(), "services"), filepath.Dir(p.Socket())
	service := "[ops]\nhost=127.0.0.1\nport=" + port + "\nuser=postgres\ndbname=lockrun\nsslmode=verify-full\n"
	if err := os.WriteFile(services, []byte(service), 0o600); err != nil {
		t.Fatal(err)
	}
	setenv(t, "PGSERVICEFILE="+services+" HOME="+t.TempDir())

	fill := strings.NewReplacer("GOOD", certs.File, "OTHER", other.File, "ANY", p.URL(), "STRICT", p.URLFor("strict", "pw"),
		"KEY", certs.KeyFile, "ADDR", p.Addr(), "NUMBER", port, "FOLDER", url.QueryEscape(socketDir))

	for _, c := range []struct{ env, url, want string }{
		{url: "STRICT"},
		{url: "STRICT?sslmode=disable", want: "add tls=true"},
		{url: "STRICT?sslmode=require&channel_binding=require"},
		{url: "STRICT?password=wrong", want: "check the user name and password"},
		{url: "postgres://client@ADDR/lockrun", want: "allow the user"},
		{url: "postgres://client@ADDR/lockrun?ca=GOOD&cert=GOOD&key=KEY"},
		{url: "postgres://client@ADDR/lockrun?sslcert=GOOD&sslkey=KEY"},
		{url: "postgres://client@ADDR/lockrun?sslmode=verify-ca&sslrootcert=GOOD&sslcert=GOOD&sslkey=KEY"},
		{url: "postgresql://postgres@:NUMBER/lockrun?host=127.0.0.1&krbsrvname=postgres"},
		{url: "STRICT?sslmode=require&ssl_max_protocol_version=TLSv1.2"},
		{url: "ANY?channel_binding=require", want: "SCRAM"},
		{url: "ANY?require_auth=scram-sha-256", want: "SCRAM"},
		{url: "ANY?tls=true", want: "ca=FILE"},
		{url: "ANY?tls=true&sslmode=disable", want: "ca=FILE"},
		{url: "ANY?tls=false&sslmode=verify-full", want: "ca=FILE"},
		{url: "ANY?sslmode=require&sslrootcert=OTHER", want: "ca=FILE"},
		{url: "ANY?sslmode=verify-ca&ca=GOOD&server_name=x"},
		{url: "ANY?ca=GOOD&server_name=x", want: "not x"},
		{url: "ANY?tls=true&ca=GOOD&server_name=localhost"},

		{env: "PGSSLMODE=verify-full", url: "ANY", want: "ca=FILE"},
		{env: "PGSSLMODE=verify-full PGSSLROOTCERT=GOOD PGPASSWORD=pw", url: "postgres://strict@ADDR/lockrun"},
		{env: "PGSERVICE=ops", url: "ANY", want: "ca=FILE"},
		{env: "PGOPTIONS=-csearch_path=none PGTARGETSESSIONATTRS=standby", url: "ANY"},
		{env: "PGHOST=127.0.0.1 PGPORT=NUMBER PGUSER=postgres", url: "postgres:///lockrun"},

		{url: "postgres://?service=ops&sslrootcert=GOOD"},
		{url: "jdbc:postgresql://ADDR/lockrun?user=strict&password=pw&ssl=true&sslmode=require"},
		{url: "postgres://postgres@/lockrun?host=FOLDER&port=NUMBER"},
		{url: "postgres://postgres@/lockrun?socket=FOLDER&port=NUMBER"},
		{url: "postgres://postgres@FOLDER:NUMBER/lockrun"},
	} {
		t.Run(c.env+" "+c.url, func(t *testing.T) {
			setenv(t, fill.Replace(c.env))
			connects(t, fill.Replace(c.url), c.want)
		})
	}

	t.Run("a missing password file is a local error", func(t *testing.T) {
		s := driver.Open(t, fill.Replace("postgres://strict@ADDR/lockrun?passfile=/nosuch"))
		if err := backendtest.Try(t.Context(), s, "k"); !errors.Is(err, backends.ErrLocal) {
			t.Errorf("got %v", err)
		}
	})

	t.Run("a renewed certificate is used", func(t *testing.T) {
		s := driver.Open(t, fill.Replace("postgres://client@ADDR/lockrun?ca=GOOD&cert=OTHER&key=")+other.KeyFile)
		other.ReplaceWith(t, certs)
		backendtest.Acquire(t, s, "renewed")
	})
}

// A lease survives a password rotation followed by a lost connection.
func (d *database) testRotation(t *testing.T) {
	proxy := testserver.StartProxy(t, d.addr)
	u, _ := backends.ParseURL(strings.Replace(createTable(t, d.url), d.addr, proxy.Addr(), 1))
	u.User, u.Password, u.PasswordFile = "clerk", "secret", filepath.Join(t.TempDir(), "pass")

	s, err := driver(u, backends.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	held := backendtest.Acquire(t, s, "k")

	d.exec(fmt.Sprintf(d.password, "rotated"))
	defer d.exec(fmt.Sprintf(d.password, "secret"))
	proxy.HangUp()
	if err := backendtest.Try(t.Context(), s, "early"); !errors.Is(err, backends.ErrLogin) {
		t.Errorf("before the file has changed: %v", err)
	}

	if err := os.WriteFile(u.PasswordFile, []byte("rotated\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	backendtest.Renew(t, held)
}
