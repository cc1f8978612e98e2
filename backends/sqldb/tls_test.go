package sqldb_test

import (
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/backendtest"
	"github.com/lockrun/lockrun/internal/testkit/testserver"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

const (
	wirePassword = "password-on-the-wire"
	wireData     = "output on the wire"
)

// remote is a server that is reached as another host, through a recording proxy.
type remote struct {
	*testserver.Proxy
	t      *testing.T
	scheme string
}

func behindProxy(t *testing.T, scheme, addr string) remote {
	return remote{testserver.StartRemoteProxy(t, addr), t, scheme}
}

func (r remote) url(login string) string {
	return r.scheme + "://" + login + "@" + r.Addr() + "/" + testserver.Database
}

// wantEncrypted writes a document through a new connection, and checks whether the proxy could read
// it, and that Doctor agrees.
func (r remote) wantEncrypted(url string, want bool) {
	r.t.Helper()
	r.TakeTraffic()

	s := driver.Open(r.t, url)
	defer s.Close()
	testutil.Check(r.t, s.(backends.Initer).Init(r.t.Context()))
	r.wantStoreEncrypted(s, want)

	finding := map[bool]string{true: "the connection is encrypted", false: "the connection is not encrypted"}[want]
	if got := tlsFinding(r.t, s); got.Cause != finding || (got.Remedy == "") != want {
		r.t.Errorf("%s: Doctor reports %+v, want %q", url, got, finding)
	}
}

func (r remote) wantStoreEncrypted(s backends.Store, want bool) {
	r.t.Helper()
	found, _, err := s.Load(r.t.Context(), "document")
	testutil.Check(r.t, err)
	_, _, err = s.Swap(r.t.Context(), "document", found[0].Version, []byte(wireData))
	testutil.Check(r.t, err)

	traffic := r.TakeTraffic()
	if readable := strings.Contains(traffic, fmt.Sprintf("%x", wireData)); readable == want {
		r.t.Errorf("%s: the proxy can read the document: %v", s.Name(), readable)
	}
	if want && strings.Contains(traffic, wirePassword) {
		r.t.Errorf("%s: the proxy can read the password", s.Name())
	}
}

// wantConnections checks how many connections the first request of a store opens, and returns the
// request's error.
func (r remote) wantConnections(url string, want int) error {
	r.t.Helper()
	before := r.Accepted()

	s := driver.Open(r.t, url)
	defer s.Close()
	_, _, err := s.Load(r.t.Context(), "document")

	if got := r.Accepted() - before; got != want {
		r.t.Errorf("%s: %d connections, want %d (%v)", url, got, want, err)
	}
	return err
}

func (r remote) wantOneRejection(user string) {
	r.t.Helper()
	r.TakeTraffic()
	if err := r.wantConnections(r.url(user+":not-the-"+wirePassword), 1); !errors.Is(err, backends.ErrLogin) {
		r.t.Errorf("a wrong password gives %v", err)
	}
	if strings.Contains(r.TakeTraffic(), wirePassword) {
		r.t.Error("the proxy can read the rejected password")
	}
}

// wantFailover moves one store between a server with TLS, which the proxy starts at, and one
// without.
func (r remote) wantFailover(url, secure, plain string) {
	r.t.Helper()
	s := driver.Open(r.t, url)
	for _, addr := range []string{secure, plain, secure} {
		r.Redirect(addr)
		r.HangUp()
		r.TakeTraffic()
		r.wantStoreEncrypted(s, addr == secure)
	}
}

func tlsFinding(t *testing.T, s backends.Store) (found backends.Check) {
	for _, check := range s.(backends.Doctor).Doctor(t.Context()) {
		if check.Check == "tls" {
			found = check
		}
	}
	return found
}

func wantLocal(t *testing.T, url string) {
	t.Helper()
	if got := tlsFinding(t, driver.Open(t, url)); got.Cause != "the connection is local, and not encrypted" || got.Remedy != "" {
		t.Errorf("%s: Doctor reports %+v", url, got)
	}
}

func startPostgresWithUsers(t *testing.T, config testserver.PostgresConfig) *testserver.Postgres {
	p := testserver.StartPostgres(t, config)
	for _, user := range []string{"app", "unencrypted", "trusted", "client"} {
		p.Exec("CREATE ROLE " + user + " SUPERUSER LOGIN PASSWORD '" + wirePassword + "'")
	}
	return p
}

func TestRemotePostgresIsOfferedTLS(t *testing.T) {
	testserver.Isolate(t, func() {
		t.Setenv("HOME", t.TempDir())
		certs := testserver.NewCerts(t)
		secure := startPostgresWithUsers(t, testserver.PostgresConfig{TLS: certs, Args: []string{"-c", "ssl_ca_file=" + certs.File},
			Access: "host all app all password\nhost all disabled all password\nhostssl all unencrypted all reject\n" +
				"hostnossl all trusted all trust\nhostssl all client all cert"})
		plain := startPostgresWithUsers(t, testserver.PostgresConfig{})

		r := behindProxy(t, "postgres", secure.Addr())
		url := r.url("app:" + wirePassword)
		r.wantEncrypted(url, true)
		r.wantEncrypted(url+"?sslmode=disable", false)
		r.wantEncrypted(r.url("unencrypted:"+wirePassword), false)
		r.wantEncrypted(r.url("trusted"), false)
		r.wantOneRejection("app")
		wantLocal(t, secure.URL())
		wantLocal(t, secure.URL()+"?socket="+secure.Socket())

		secure.Exec("CREATE ROLE disabled PASSWORD '" + wirePassword + "'")
		if _, _, err := driver.Open(t, r.url("disabled:"+wirePassword)).Load(t.Context()); err == nil || strings.Contains(r.TakeTraffic(), wirePassword) {
			t.Errorf("a role that may not log in has sent its password in clear text, or has logged in: %v", err)
		}

		withoutTLS := behindProxy(t, "postgres", plain.Addr())
		withoutTLS.wantEncrypted(withoutTLS.url("app:"+wirePassword), false)
		testutil.Check(t, withoutTLS.wantConnections(withoutTLS.url("app:"+wirePassword), 1))
		r.wantFailover(url, secure.Addr(), plain.Addr())

		// The first host of a list is down.
		r.wantEncrypted(strings.Replace(url, "@", "@"+testserver.RemoteIP+":9,", 1), true)

		// A load balancer drops one connection.
		r.LoseRequest("", testserver.CloseIt)
		r.wantEncrypted(url, true)

		useCertificate(t, certs)
		r.wantEncrypted(r.url("client"), true)
		useCertificate(t, testserver.NewCerts(t)) // which the server rejects
		r.wantEncrypted(url, false)

		t.Setenv("PGSSLMODE", "disable")
		useCertificate(t, certs)
		r.wantEncrypted(url, false)
	})
}

// useCertificate installs libpq's default client certificate.
func useCertificate(t *testing.T, c *testserver.Certs) {
	dir := filepath.Join(os.Getenv("HOME"), ".postgresql")
	testutil.Check(t, os.MkdirAll(dir, 0o700))
	testutil.WriteFile(t, dir+"/postgresql.crt", testutil.ReadFile(t, c.File), 0o600)
	testutil.WriteFile(t, dir+"/postgresql.key", testutil.ReadFile(t, c.KeyFile), 0o600)
}

func TestRemotePgBouncerIsOfferedTLS(t *testing.T) {
	testserver.Isolate(t, func() {
		server, certs := testserver.StartPostgres(t, testserver.PostgresConfig{}), testserver.NewCerts(t)
		withTLS := "client_tls_sslmode = allow\nclient_tls_cert_file = " + certs.File + "\nclient_tls_key_file = " + certs.KeyFile

		rules := filepath.Join(filepath.Dir(certs.File), "hba.conf")
		testutil.WriteFile(t, rules, "hostnossl all all 0.0.0.0/0 md5\n", 0o644)

		for settings, encrypted := range map[string]bool{
			"":                                      false,
			withTLS:                                 true,
			withTLS + "\nauth_type = scram-sha-256": true,
			withTLS + "\nclient_tls_sslmode = require":              true,
			withTLS + "\nauth_type = hba\nauth_hba_file = " + rules: false,
		} {
			r := behindProxy(t, "postgres", testserver.StartPgBouncer(t, server, settings).Addr())
			r.wantEncrypted(r.url("postgres:secret"), encrypted)
			if encrypted {
				r.wantOneRejection("postgres")
			}
		}
	})
}

func startMariaDBWithUser(t *testing.T, config testserver.MariaDBConfig) *testserver.MariaDB {
	m := testserver.StartMariaDB(t, config)
	m.Exec("CREATE USER app IDENTIFIED BY '" + wirePassword + "'")
	m.Exec("GRANT ALL ON " + testserver.Database + ".* TO app")
	return m
}

func TestRemoteMySQLIsOfferedTLS(t *testing.T) {
	testserver.Isolate(t, func() {
		secure := startMariaDBWithUser(t, testserver.MariaDBConfig{TLS: testserver.NewCerts(t)})
		plain := startMariaDBWithUser(t, testserver.MariaDBConfig{})

		r := behindProxy(t, "mysql", secure.Addr())
		url := r.url("app:" + wirePassword)
		r.wantEncrypted(url, true)
		r.wantEncrypted(url+"?ssl-mode=DISABLED", false)
		r.wantEncrypted(url+"?useSSL=false", false)
		r.wantOneRejection("app")
		wantLocal(t, secure.URL())

		withoutTLS := behindProxy(t, "mysql", plain.Addr())
		withoutTLS.wantEncrypted(withoutTLS.url("app:"+wirePassword), false)
		testutil.Check(t, withoutTLS.wantConnections(withoutTLS.url("app:"+wirePassword), 1))
		r.wantFailover(url, secure.Addr(), plain.Addr())
	})
}

func TestUnusableTLSDoesNotBlockTheHost(t *testing.T) {
	testserver.Isolate(t, func() {
		const maxErrors = 3

		// crypto/tls has no cipher suite with CCM.
		server := startMariaDBWithUser(t, testserver.MariaDBConfig{TLS: testserver.NewCerts(t), Args: []string{
			"--tls-version=TLSv1.2", "--ssl-cipher=ECDHE-ECDSA-AES128-CCM", "--bind-address=" + testserver.RemoteIP,
			"--skip-name-resolve=OFF", "--performance-schema=ON", fmt.Sprint("--max-connect-errors=", maxErrors)}})
		_, port, _ := net.SplitHostPort(server.Addr())
		url := "mysql://app:" + wirePassword + "@" + testserver.RemoteIP + ":" + port + "/" + testserver.Database

		for range 5 * maxErrors {
			s := driver.Open(t, url)
			testutil.Check(t, s.(backends.Initer).Init(t.Context()))
			testutil.Check(t, s.Close())
		}
		if counted := server.Values("SELECT COUNT_HANDSHAKE_ERRORS > 0 FROM performance_schema.host_cache"); fmt.Sprint(counted) != "[1]" {
			t.Fatalf("the server has not counted the failed handshakes: %v", counted)
		}

		// A refused login does not reset the count.
		server.Exec("ALTER USER app WITH MAX_USER_CONNECTIONS 1")
		first := driver.Open(t, url)
		backendtest.Acquire(t, first, "first")

		second := driver.Open(t, url)
		for range 5 * maxErrors {
			if _, _, err := second.Load(t.Context()); err == nil || !strings.Contains(err.Error(), "error 1226") {
				t.Fatalf("at the connection limit: %v", err)
			}
		}
	})
}
