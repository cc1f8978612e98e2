package sqldb

import (
	"slices"
	"strings"
	"testing"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/storekit/urlparams"
	"github.com/lockrun/lockrun/internal/testkit/fuzztest"
)

// namesFile reports whether a parameter of u makes Open access a file. The fuzzer must not choose
// paths on the developer's machine.
func namesFile(u *backends.URL) bool {
	for name := range u.Query {
		if strings.HasSuffix(name, "file") {
			return true
		}
	}
	return slices.ContainsFunc(strings.Fields("ca cert key socket service sslrootcert sslcert sslkey"),
		func(name string) bool { return u.Query[name] != nil })
}

// FuzzURLParameters checks the translation of other drivers' URL parameters, for both databases.
// It never connects.
func FuzzURLParameters(f *testing.F) {
	f.Add("ssl-mode=VERIFY_IDENTITY&useSSL=false&charset=utf8&table=locks")
	f.Add("ssl=true&ssl_verify_identity=0&tls=preferred&server_name=db")
	f.Add("sslmode=verify-full&ssl=0&currentSchema=a&ApplicationName=it%27s+%5C&schema=b")
	f.Add("host=a,b&port=1,2&connect_timeout=5&target_session_attrs=any&options=-c+x%3D1")

	f.Setenv("HOME", f.TempDir()) // pgconn reads ~/.pgpass and ~/.postgresql

	f.Fuzz(func(t *testing.T, query string) {
		for scheme, d := range map[string]dialect{"mysql": mysqlDialect, "postgres": postgresDialect} {
			u, err := backends.ParseURL(scheme + "://user@127.0.0.1/db?" + query)
			if err != nil {
				continue
			}
			translated, err := d.parameters.Translate(u, urlparams.Nothing)
			if err != nil || namesFile(translated) {
				continue
			}

			fuzztest.LimitMemory(t, len(query), func() {
				urlparams.Place(u)
				if s, err := Open(u, backends.Options{}); err == nil {
					s.Close()
				}
			})

			checkTLSIsNotWeakened(t, d.parameters, u, translated)
			if scheme == "postgres" {
				checkPostgresQuoting(t, translated)
			}
		}
	})
}

// checkTLSIsNotWeakened checks that no parameter overrides another's demand for full verification.
func checkTLSIsNotWeakened(t *testing.T, table urlparams.Table, u, translated *backends.URL) {
	for name, meanings := range table.TLS {
		if meanings[strings.ToLower(u.Param(name))] != urlparams.VerifyFull {
			continue
		}

		config, err := translated.OptionalTLS()
		if err == nil && (config == nil || config.InsecureSkipVerify) {
			t.Errorf("%s=%s became tls=%s", name, u.Param(name), translated.Param("tls"))
		}
	}
}

// checkPostgresQuoting checks that a value survives the connection string that pgconn parses.
func checkPostgresQuoting(t *testing.T, u *backends.URL) {
	p, err := readPostgresURL(u)
	if err != nil {
		return
	}
	c, err := p.config("")
	if err == nil && p.complete && c.RuntimeParams["options"] != u.Param("options") {
		t.Errorf("the options %q became %q", u.Param("options"), c.RuntimeParams["options"])
	}
}
