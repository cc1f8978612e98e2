package redis_test

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/backendtest"
	"github.com/lockrun/lockrun/backends/redis"
	"github.com/lockrun/lockrun/internal/storekit/backoff"
	"github.com/lockrun/lockrun/internal/storekit/besteffort"
	"github.com/lockrun/lockrun/internal/storekit/parallel"
	"github.com/lockrun/lockrun/internal/testkit/testserver"
)

// checkAcquire checks that a lease can be acquired at each URL.
func checkAcquire(t *testing.T, urls ...string) {
	t.Helper()

	for _, url := range urls {
		if err := backendtest.Try(t.Context(), driver.Open(t, url), rand.Text()); err != nil {
			t.Errorf("%s: %v", url, err)
		}
	}
}

func passwordFile(t *testing.T, password string) string {
	file := filepath.Join(t.TempDir(), "pass")
	if err := os.WriteFile(file, []byte(password+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}

	return file
}

func TestPasswordForAServerWithoutOne(t *testing.T) {
	t.Parallel()
	addr := testserver.StartRedis(t, testserver.RedisConfig{}).Addr()

	for _, login := range []string{":wrong@", "default:wrong@"} {
		backendtest.Refuses(t, driver.Open(t, "redis://"+login+addr), backendtest.Permanent, "without any password.*check host and port")
	}

	checkAcquire(t, "redis://default@"+addr, "redis://somebody@"+addr+"/2")
}

func TestLogins(t *testing.T) {
	t.Parallel()
	server := testserver.StartRedis(t, testserver.RedisConfig{Password: "pw"})
	server.Must("ACL", "SETUSER", "open", "on", "nopass", "~*", "+@all")
	addr := server.Addr()

	checkAcquire(t, "valkey://pw@"+addr, "redis://default:pw@"+addr, "redis://open@"+addr,
		"redis://"+addr+"?password=pw&db=3&client_name=web-1&socket_timeout=5")
	backendtest.Refuses(t, driver.Open(t, "redis://wrong@"+addr), backendtest.Permanent, "WRONGPASS")

	clients := fmt.Sprint(server.Must("CLIENT", "LIST"))
	for _, want := range []string{"name=web-1", "db=3", "user=open"} {
		if !strings.Contains(clients, want) {
			t.Errorf("no client has %s:\n%s", want, clients)
		}
	}
}

func TestLoginTakesAtMostOneRoundTrip(t *testing.T) {
	t.Parallel()
	server := testserver.StartRedis(t, testserver.RedisConfig{})
	server.Must("ACL", "SETUSER", "u", "on", ">pw", "~*", "+@all")

	for url, want := range map[string]int{"redis://%s": 1, "redis://u:pw@%s/1?client_name=x": 2} {
		proxy := testserver.StartProxy(t, server.Addr())

		_, _, err := driver.Open(t, fmt.Sprintf(url, proxy.Addr())).Load(t.Context(), "k/a", "k/b")
		if err != nil || proxy.Requests() != want {
			t.Errorf("%s: Load took %d round trips: %v", url, proxy.Requests(), err)
		}
	}
}

func TestRotatedPassword(t *testing.T) {
	t.Parallel()
	server := testserver.StartRedis(t, testserver.RedisConfig{})
	server.Must("ACL", "SETUSER", "u", "on", ">first", "~*", "+@all")

	u := &backends.URL{Scheme: "redis", Hosts: []string{server.Addr()}, User: "u", Password: "first", PasswordFile: passwordFile(t, "first")}
	s, err := redis.Open(u, backends.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	held := backendtest.Acquire(t, s, "k")

	server.Must("ACL", "SETUSER", "u", "<first", ">second")
	server.Must("CLIENT", "KILL", "USER", "u")
	if err := backendtest.Try(t.Context(), s, "early"); !errors.Is(err, backends.ErrLogin) {
		t.Errorf("before the file has changed: %v", err)
	}

	if err := os.Rename(passwordFile(t, "second"), u.PasswordFile); err != nil {
		t.Fatal(err)
	}
	backendtest.Renew(t, held)
}

func TestSentinelLogins(t *testing.T) {
	t.Parallel()
	s := testserver.StartSentinels(t, testserver.SentinelConfig{Redis: testserver.RedisConfig{Password: "pw"}, Password: "pw"})
	for _, sentinel := range s.Sentinels {
		sentinel.Must("ACL", "SETUSER", "asker", "on", ">own", "+sentinel|get-master-addr-by-name")
	}

	checkAcquire(t, s.URL()+"/1", s.URL()+"?client_name=x&sentinel_user=asker&sentinel_password_file="+passwordFile(t, "own"))
}

func TestTLSModes(t *testing.T) {
	t.Parallel()
	certs, other := testserver.NewCerts(t), testserver.NewCerts(t)
	server := testserver.StartRedis(t, testserver.RedisConfig{TLS: certs, Args: []string{"--tls-auth-clients", "no"}})
	url := "valkeys://" + server.Addr() + "?server_name=wrong.example&"

	checkAcquire(t, url+"tls=skip-verify", url+"ssl_cert_reqs=CERT_NONE", url+"skip_verify=true",
		url+"tls=verify-ca&ca="+certs.File, url+"ssl_cert_reqs=required&ssl_check_hostname=false&ssl_ca_certs="+certs.File)

	for query, want := range map[string]string{
		"ca=" + certs.File:                 "not wrong.example",
		"tls=false":                        "certificate",
		"ssl_cert_reqs=required":           "certificate",
		"tls=verify-ca":                    "unknown authority",
		"tls=verify-ca&ca=" + other.File:   "unknown authority",
		"tls=skip-verify&ca=" + other.File: "unknown authority",
	} {
		backendtest.Refuses(t, driver.Open(t, url+query), backendtest.Permanent, want)
	}
}

func TestARenewedCertificateIsUsed(t *testing.T) {
	t.Parallel()
	certs, client := testserver.NewCerts(t), testserver.NewCerts(t)
	server := testserver.StartRedis(t, testserver.RedisConfig{TLS: certs})
	s := driver.Open(t, "rediss://"+server.Addr()+"?ca="+certs.File+"&cert="+client.File+"&key="+client.KeyFile)

	client.ReplaceWith(t, certs)
	backendtest.Acquire(t, s, "renewed")

	client.ReplaceWith(t, &testserver.Certs{File: testserver.NewCerts(t).File, KeyFile: certs.KeyFile})
	server.Must("CLIENT", "KILL", "TYPE", "normal")
	backendtest.Acquire(t, s, "half renewed")
}

// Concurrent requests share a pipeline, which has a context of its own.
func TestABatchOfBestEffortRequestsSendsNoRejectedPassword(t *testing.T) {
	t.Parallel()
	server := testserver.StartRedis(t, testserver.RedisConfig{Password: "pw"})
	s := driver.Open(t, "redis://:wrong@"+server.Addr())

	load := func(ctx context.Context, requests int) {
		t.Helper()

		_ = parallel.Each(requests, func(i int) error {
			_, _, _ = s.Load(ctx, fmt.Sprint("k/", i))
			return nil
		})

		log := fmt.Sprint(server.Must("ACL", "LOG"))
		if !regexp.MustCompile(`\bcount.1\b`).MatchString(log) {
			t.Fatalf("want one rejection: %s", log)
		}
	}

	load(t.Context(), 1)

	// As a deadline approaches, an ordinary request would be allowed another attempt.
	const limit = time.Second
	ctx := besteffort.Mark(backoff.WithDeadline(t.Context(), limit))
	for start := time.Now(); time.Since(start) < limit; {
		load(ctx, 50)
	}
}
