package redis_test

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/backendtest"
	"github.com/lockrun/lockrun/internal/testkit/testserver"
)

// The ACL rules that the manuals of earlier releases list.
const (
	layout0ACL = `~lockrun:* -@all +evalsha +eval +time +wait +blpop +del +exists +pexpire +hget +hgetall +hset +hdel +sadd
		+smembers +lpush +lrange +lindex +ltrim +rpop +zadd +zrem +zcard +zscore +zrange +zrevrange +zrangebyscore
		+zremrangebyrank +zremrangebyscore +select +client|setname +cluster|slots +info +acl|dryrun`
	layout1ACL = `~lockrun:* resetchannels &lockrun:* -@all +time +get +set +del +exists +persist +eval +zadd +zrem
		+zrangebylex +publish +subscribe +unsubscribe +multi +exec +select +wait +info`
)

// addUser creates a user with the given ACL rules, and returns a URL with its credentials.
func addUser(server *testserver.Redis, name, rules string) string {
	server.Must(strings.Fields("ACL SETUSER " + name + " on >pw " + rules)...)
	return "redis://" + name + ":pw@" + server.Addr()
}

func TestMissingPermissionsAreNamed(t *testing.T) {
	t.Parallel()
	server := testserver.StartRedis(t, testserver.RedisConfig{})
	url := addUser(server, "old", layout0ACL)

	const remedy = "ACL SETUSER old +get +zrangebylex +set +persist +publish +subscribe +unsubscribe '&lockrun:*'"
	if err := backendtest.Try(t.Context(), driver.Open(t, url), "k"); !strings.HasSuffix(fmt.Sprint(err), remedy) {
		t.Fatalf("got %v, want %s", err, remedy)
	}

	server.Must(strings.Fields(strings.ReplaceAll(remedy, "'", ""))...)
	checkAcquire(t, url)
	backendtest.Findings(t, driver.Open(t, url), "^advice persistence.*$")

	backendtest.Refuses(t, driver.Open(t, url+"?prefix=other:"), backendtest.Permanent, `prefix.*ACL GETUSER old .*redis.md\)$`)
	backendtest.Refuses(t, driver.Open(t, addUser(server, "u", "~* +@all -select")+"/1"), backendtest.Permanent, `SETUSER u \+select$`)
}

// Advice to grant all keys would remove the isolation between teams.
func TestRemedyDoesNotGrantAllKeysToARestrictedUser(t *testing.T) {
	t.Parallel()
	server := testserver.StartRedis(t, testserver.RedisConfig{})
	addDocumentedUsers(t, server)
	team := driver.Open(t, "redis://team-a:PASSWORD@"+server.Addr())

	backendtest.Findings(t, team, "^advice persistence.*$")
	backendtest.Fails(t, backendtest.Try(t.Context(), team, "team-b-job"), backendtest.Permanent, `^[^~]*ACL GETUSER team-a[^~]*$`)

	server.Must("ACL", "SETUSER", "team-a", "-zrem")
	backendtest.Findings(t, team, `^failed rights: .*SETUSER team-a \+zrem\nadvice persistence.*$`)

	server.Must("ACL", "SETUSER", "team-a", "+zrem", "resetkeys", "~lockrun:?/team-a-*", "%R~lockrun:names", "~lockrun:k/now")
	backendtest.Findings(t, team, `^failed keys: .* lockrun:names, lockrun:p/all; [^~]*$`)
}

func TestUserWithoutChannels(t *testing.T) {
	t.Parallel()
	server := testserver.StartRedis(t, testserver.RedisConfig{})
	s := driver.Open(t, addUser(server, "u", "~* resetchannels +@all"))
	backendtest.Findings(t, s, "^advice rights: .*not notified.*&lockrun.*\nadvice persistence.*$")

	woken := make(chan error)
	go func() { woken <- s.(backends.Watcher).Watch(t.Context(), "k/k", "") }()

	if err := errors.Join(backendtest.Try(t.Context(), s, "k"), <-woken); err != nil {
		t.Error(err)
	}
}

func TestDoctor(t *testing.T) {
	t.Parallel()
	server := testserver.StartRedis(t, testserver.RedisConfig{})
	finds := func(url, pattern string) {
		t.Helper()
		backendtest.Findings(t, driver.OpenWith(t, url, backends.Options{ReadOnly: true}), pattern)
	}

	finds(server.URL(), "^advice persistence.*$")
	if n := server.Must("DBSIZE"); n != int64(0) {
		t.Errorf("doctor left %d keys behind", n)
	}

	blind := addUser(server, "blind", "~* &* +@all -info")
	finds(blind, "^advice server: .*not checked.*$")
	finds(blind+"?wait_replicas=1", "failed write: only 0 of 1 replicas")
	finds(addUser(server, "weak", "~* &* +@all -eval"), `^failed rights: .*SETUSER weak \+eval\n`)

	server.Must("SETRANGE", "ballast", "20000000", "x")
	memory, _ := server.Info("memory")
	used, _ := strconv.Atoi(memory["used_memory"])
	server.Must("CONFIG", "SET", "maxmemory", fmt.Sprint(used+used/10))
	finds(server.URL(), "^advice memory: .*lockrun prune.*\nadvice persistence.*$")

	server.Must("REPLICAOF", "127.0.0.1", "1")
	finds(server.URL(), "(?s)failed role: .*failed write: .*READONLY")
}

func TestScope(t *testing.T) {
	for url, want := range map[string]string{
		"redis://":                   `server localhost:6379, database 0, prefix "lockrun:"`,
		"redis://:pw@h:/2?prefix=a":  `server h:6379, database 2, prefix "a"`,
		"redis://:pw@/?socket=/sock": `server /sock, database 0, prefix "lockrun:"`,
		"redis+cluster://a,b":        `cluster of a:6379,b:6379, prefix "lockrun:"`,
		"redis+sentinel://a/m/1":     `master "m" of the Sentinels a:26379, database 1, prefix "lockrun:"`,
	} {
		if got, err := driver.Open(t, url).(backends.Scoped).Scope(t.Context()); got != want || err != nil {
			t.Errorf("%s: %s, %v", url, got, err)
		}
	}
}
