package redis_test

import (
	"regexp"
	"strings"
	"testing"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/backendtest"
	"github.com/lockrun/lockrun/internal/testkit/testserver"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

// The test does what the advice says, on a server that holds an application's data. A snapshot is
// in progress, which postpones the first rewrite of the append-only file.
func TestPersistenceAdviceKeepsTheData(t *testing.T) {
	t.Parallel()
	server := testserver.StartRedis(t, testserver.RedisConfig{})
	server.Must("MSET", "app:1", "a", "app:2", "b", "app:3", "c")
	server.Must("CONFIG", "SET", "rdb-key-save-delay", "100000")

	var advice string
	for _, check := range driver.Open(t, server.URL()).(backends.Doctor).Doctor(t.Context()) {
		if check.Check == "persistence" {
			advice = check.Remedy
		}
	}
	steps := regexp.MustCompile(`run (CONFIG SET \w+ \w+), wait until INFO shows (.*), and only then save the setting`).FindStringSubmatch(advice)
	if steps == nil {
		t.Fatalf("the advice lacks the three steps: %s", advice)
	}

	server.Must("BGSAVE")
	server.Must(strings.Fields(steps[1])...)
	page := testutil.ReadFile(t, "../../docs/backends/redis.md")
	fields := regexp.MustCompile(`\w+:\w+`).FindAllString(steps[2], -1)
	testutil.Await(t, "INFO shows "+steps[2], func() bool {
		info := server.Must("INFO").(string)
		for _, field := range fields {
			if !strings.Contains(page, field) {
				t.Fatalf("the manual does not wait for %s", field)
			}
			if !strings.Contains(info, field) {
				return false
			}
		}
		return true
	})

	if _, err := server.Do("CONFIG", "REWRITE"); err == nil || !strings.Contains(advice, "command line") {
		t.Errorf("CONFIG REWRITE without a configuration file gives %v, and the advice is: %s", err, advice)
	}
	server.RestartWith("--appendonly", "yes")
	if n := server.Must("EXISTS", "app:1", "app:2", "app:3"); n != int64(3) {
		t.Errorf("%d of 3 keys survived the restart", n)
	}
	backendtest.Findings(t, driver.Open(t, server.URL()), "^$")
}

func TestDoctorNoticesASharedDatabase(t *testing.T) {
	t.Parallel()
	server := testserver.StartRedis(t, testserver.RedisConfig{Persist: true})
	addDocumentedUsers(t, server)
	url := "redis://lockrun:PASSWORD@" + server.Addr()

	backendtest.Acquire(t, driver.Open(t, url), "k")
	backendtest.Acquire(t, driver.Open(t, server.URL()+"?prefix=other-team:"), "k")
	backendtest.Findings(t, driver.Open(t, url), "^$")

	server.Must("SET", "session", "x", "EX", "3600")
	backendtest.Findings(t, driver.Open(t, url), "^advice database: .*database 0 has expiring keys.*FLUSHDB.*#move-to-another-store.*$")
	backendtest.Findings(t, driver.Open(t, url+"/1"), "^$")
}

// A cluster node may announce an address that its certificate does not cover.
func TestCertificateForAnotherName(t *testing.T) {
	t.Parallel()
	certs := testserver.NewCerts(t)
	server := testserver.StartRedis(t, testserver.RedisConfig{TLS: certs, Args: []string{"--bind", "127.0.0.1", "127.0.0.2"}})
	url := "rediss://" + strings.Replace(server.Addr(), "127.0.0.1", "127.0.0.2", 1) + "?" + certs.Query()

	backendtest.Refuses(t, driver.Open(t, url), backendtest.Permanent, "server_name=")
	backendtest.Acquire(t, driver.Open(t, url+"&server_name="+testserver.HostName), "k")
}
