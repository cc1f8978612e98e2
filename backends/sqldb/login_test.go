package sqldb_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/backendtest"
	"github.com/lockrun/lockrun/internal/testkit/testserver"
)

func TestWaitingForANewPasswordLocksNoAccount(t *testing.T) {
	t.Parallel()
	server := testserver.StartMariaDB(t, testserver.MariaDBConfig{Args: []string{"--max-password-errors=5"}})
	server.Exec("CREATE USER job IDENTIFIED BY 'first'")
	server.Exec("GRANT ALL ON lockrun.* TO job")
	driver.Init(t, server.URL())

	s, rotate := driver.OpenWithPasswordFile(t, server.URLFor("job", ""), "first")
	held := backendtest.Acquire(t, s, "k")

	server.Exec("ALTER USER job IDENTIFIED BY 'second'")
	server.Exec("KILL USER job")
	for range 10 {
		_ = backends.Each(10, func(int) error {
			_, _, err := s.Load(t.Context(), "k/k")
			if !errors.Is(err, backends.ErrLogin) || !strings.Contains(err.Error(), "/password)") {
				t.Errorf("before the file has changed: %v", err)
			}
			return nil
		})
	}

	rotate("second")
	backendtest.Renew(t, held)

	rotate("third") // this time the file changes before the server does
	server.Exec("KILL USER job")
	backendtest.Renew(t, held)

	server.Exec("ALTER USER job IDENTIFIED BY 'third'")
	server.Exec("KILL USER job")
	backendtest.Renew(t, held)
}

func TestCertificatesAreReadAtEachLogin(t *testing.T) {
	t.Parallel()
	certs := testserver.NewCerts(t)
	mariaDB := testserver.StartMariaDB(t, testserver.MariaDBConfig{TLS: certs})
	postgres := testserver.StartPostgres(t, testserver.PostgresConfig{TLS: certs})

	for _, url := range []string{mariaDB.URL() + "?", mariaDB.URL() + "?tls=verify-ca&", postgres.URL() + "?"} {
		driver.Init(t, url+"ca="+certs.File)

		own := testserver.NewCerts(t)
		own.Empty(t)
		s := driver.Open(t, url+own.Query())
		backendtest.Refuses(t, s, backendtest.Permanent, own.File+" and its key cannot be loaded")

		own.ReplaceWith(t, testserver.NewCerts(t))
		backendtest.Refuses(t, s, backendtest.Permanent, "unknown authority")

		own.ReplaceWith(t, certs)
		backendtest.Release(t, backendtest.Acquire(t, s, "k"))
	}
}
