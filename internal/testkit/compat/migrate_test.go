package compat

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lockrun/lockrun/internal/layout0"
	"github.com/lockrun/lockrun/internal/testkit/compat/releases"
	"github.com/lockrun/lockrun/internal/testkit/testserver"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

// oldest is 0.1.0, which uses layout 0. firstOfLayout1 is 0.2.0, which does not detect data in
// layout 0.
var oldest, firstOfLayout1 = releases.All[0], releases.All[1]

// varying returns the history fields that the oldest release did not report consistently for this
// store.
func (s store) varying() []string {
	switch {
	case s.is("redis+quorum"): // each server records its own times
		return []string{"started_at", "ended_at", "reason", "backend"}
	case s.is("mysql"):
		return []string{"backend"}
	}
	return nil
}

// oldURL returns the form of url to pass to the oldest release.
func (s store) oldURL(url string) string {
	if s.is("redis+quorum") {
		return withoutServer(url, 2)
	}
	return url
}

// testMigration migrates a store while a job of the oldest release is running.
func testMigration(t *testing.T, s store) {
	url := s.url("migration")
	if s.is("kafka") {
		url += "?partitions=3"
	}
	old, today := hosts(t, oldest, url, s.env...)
	old = old.with("LOCKRUN_BACKEND=" + s.oldURL(url))
	old.exits(0, "init")
	old.seedData()
	old.seedLostLeases()
	for i := range 10 { // more run ids than one Kafka record holds
		old.exits(0, fmt.Sprintf("-k many --run-id %d -- true", i))
	}

	want := append(old.history(), object{"key": "busy", "run_id": "last", "outcome": "succeeded"})
	// On Firestore's emulator, the oldest release's history omits oddKey.
	if !slices.ContainsFunc(want, func(r object) bool { return r["key"] == oddKey }) {
		want = append(want, object{"key": oddKey, "outcome": "succeeded"}, object{"key": oddKey, "outcome": "done"})
	}

	today.exits(0, "migrate --print").contains("would lock out").contains("keys: 7, records: 19")
	job := old.start("-k busy --run-id last --heartbeat 200ms --ttl 20s").running()
	if !s.is("sqlite") {
		today.refusesUnmigrated()
	}

	today.exits(75, "migrate --exit-code skipped=0").contains(`"busy" is held`)
	refused := today.try("-k busy --on-unavailable run -- echo started").wants(69, 75)
	job.end().wants(0).prints("")

	today.exits(0, "migrate").contains("migrated")
	if refused.code == 75 {
		want = append(want, object{"key": "busy", "outcome": "skipped"})
	}
	today.checkHistory(want, s.varying()...)
	today.checkData()
	today.exits(76, "-k busy --run-id last -- true")
	today.exits(76, "-k many --run-id 0 -- true")
	today.exits(0, "-k fresh -- true").prints("")
	for _, key := range []string{"busy", "failing", "fresh"} {
		old.exits(69, "--backend-timeout 2s -k "+key+" -- true")
	}

	today.exits(0, "resume paused")
	today.exits(0, "unlock --force resting")
	want = today.history()
	today.exits(0, "migrate").contains("all keys are migrated")
	today.checkHistory(want)
	today.exits(0, "-k paused -- true").prints("")
	today.exits(0, "-k resting -- true").prints("")

	// On Firestore, the migration cannot fence a key that has never been used.
	if s.is("firestore") {
		old.exits(0, "-k late --run-id 1 -- true")
		today.exits(69, "-k late --run-id 1 -- true").contains("lockrun migrate")
		today.exits(0, "migrate")
		today.exits(76, "-k late --run-id 1 -- true")
	}
}

// seedLostLeases stores one lease that was forcibly unlocked and one whose holder crashed.
func (h host) seedLostLeases() {
	broken := h.start("-k broken").running()
	h.exits(0, "unlock --force broken")
	broken.kill()

	h.start("-k crashed --ttl 5s").running().kill()
	h.await("crashed", "history --json crashed")
}

func (h host) refusesUnmigrated() {
	h.t.Helper()
	for _, line := range []string{
		"-k unknown -- true",
		"-k busy --on-unavailable run -- true",
		"-k busy --on-unavailable skip -- true",
		"-k busy --on-unavailable fallback --fallback " + sqliteURL(h.t) + " -- true",
		"acquire -k busy --ttl 1m", "pause busy", "status busy", "history",
	} {
		h.exits(69, line).contains("run lockrun migrate")
	}
	h.try("doctor").wants(1, 69).contains("run lockrun migrate")
}

// testBothLayouts migrates layout 0 into a store to which 0.2.0 has already written layout 1. On
// SQLite and MySQL, 0.2.0 needed a different URL from 0.1.0.
func testBothLayouts(t *testing.T, s store) {
	url, migrate := s.url("both"), "migrate"
	old, _ := hosts(t, oldest, s.oldURL(url), s.env...)
	if s.is("sqlite") || s.is("mysql") {
		url, migrate = s.url("moved"), "migrate --from "+url
	}
	next, today := hosts(t, firstOfLayout1, url, s.env...)

	old.exits(0, "init")
	next.exits(0, "init")
	next.exits(1, "-k both --run-id old -- false")
	old.exits(0, "-k both --run-id old -- true")
	old.exits(1, "-k both --run-id next -- false")
	next.exits(0, "-k both --run-id next -- true")
	old.exits(0, "pause resumed")
	next.exits(0, "pause resumed")
	next.exits(0, "resume resumed")
	if migrate == "migrate" {
		today.exits(0, "-k both -- true").contains("warning").contains("run lockrun migrate")
	}
	want := slices.Concat(old.history(), next.history())

	job := next.start("-k both --heartbeat 100ms").running()
	today.exits(0, migrate)
	today.checkHistory(want, append(s.varying(), "backend")...)
	job.end().wants(0).prints("")

	for _, h := range []host{today, next} {
		h.exits(76, "-k both --run-id old -- true")
		h.exits(76, "-k both --run-id next -- true")
		h.exits(0, "-k resumed -- true").prints("")
	}
	old.exits(69, "--backend-timeout 2s -k both -- true")
}

// testBatches migrates more records than fit in one batch.
func testBatches(t *testing.T, s store) {
	url, runs := s.url("batches"), layout0.Batch+1
	old, today := hosts(t, oldest, url, s.env...)
	if s.is("firestore") {
		url += "?emulator=" + strings.TrimPrefix(s.env[0], "FIRESTORE_EMULATOR_HOST=")
	}
	testutil.Check(t, releases.FillLayout0(url, 1, runs))
	want := old.history()

	if !s.is("sqlite") {
		today.exits(69, "-k job-0 -- true").contains("run lockrun migrate")
	}
	today.exits(0, "migrate -v").contains("0 of 1 keys").contains(fmt.Sprintf("records: %d, run ids: %d", 2*runs, runs))
	today.checkHistory(want, s.varying()...)
	today.exits(76, "-k job-0 --run-id 99 -- true")
}

func TestSQLiteMigratesItself(t *testing.T) {
	t.Parallel()
	old, today := hosts(t, oldest, sqliteURL(t))
	old.seedData()

	today.checkHistory(old.history())
	today.exits(0, "doctor")
	// Read-only commands have not locked out the oldest release.
	holder := old.start("-k busy --run-id last --holder veteran").running()
	today.exits(0, "status busy").contains("veteran")
	oldWaiter := old.start("-k busy --wait 2m --backend-timeout 2s")
	old.await(`"waiters":1`, "status --json busy")

	var crowd []job
	for i := range 12 {
		crowd = append(crowd, today.start(fmt.Sprint("-k crowd", i)))
	}
	for _, j := range crowd {
		j.end().wants(0).prints("started")
	}
	today.checkData()
	today.exits(75, "-v -k busy -- true").contains("veteran")
	old.exits(69, "-k idle --backend-timeout 2s -- true").contains("upgrade lockrun")

	waiter := today.start("-k busy --run-id last --wait 2m")
	today.await(`"waiters":1`, "status --json busy")
	holder.end().wants(0).prints("")
	waiter.end().wants(76)
	if r := oldWaiter.kill(); r.stdout != "" {
		t.Errorf("the old waiter got the lease: %v", r)
	}
	old.exits(69, "status")
}

func TestSQLiteNoticesADeadOldHolder(t *testing.T) {
	t.Parallel()
	old, today := hosts(t, oldest, sqliteURL(t))
	old.start("-k k --ttl 1h").running().kill()
	old.await("crashed", "history --json")

	today.exits(0, "-k k -- printenv LOCKRUN_ATTEMPT").prints("2")
	today.exits(0, "history --json").contains("crashed")
}

func TestSQLiteLeavesAnOldLeaseToItsRelease(t *testing.T) {
	t.Parallel()
	old, today := hosts(t, oldest, sqliteURL(t))
	job := old.start("-k k --ttl 1h --heartbeat 50ms").running()

	today.exits(69, "unlock --force k").contains("use the unlock command of that release")
	today.exits(75, "-k k -- true")
	old.exits(0, "unlock --force k")
	job.stopped().wants(79)

	today.exits(0, "-k k -- printenv LOCKRUN_ATTEMPT").prints("2")
	today.exits(0, "history --json --outcome unlocked").contains(`"key":"k"`)
}

func TestSQLiteIsUpgradedWhileAScriptHoldsALease(t *testing.T) {
	t.Parallel()
	old, today := hosts(t, oldest, sqliteURL(t))
	lease := " -k k --token " + old.exits(0, "acquire -k k --run-id 1 --ttl 1h").stdout
	today.exits(75, "-k k -- true")
	today.exits(75, "release --status 0"+lease)

	old.exits(0, "renew --ttl 3h"+lease)
	if left := today.exits(0, "status --json k").objects()[0]["expires_in_s"].(float64); left <= 2*3600 {
		t.Errorf("the lease expires in %.0f seconds, want about three hours", left)
	}
	old.exits(0, "release"+lease)

	today.exits(76, "-k k --run-id 1 -- true")
	today.exits(0, "-k k -- true").prints("")
	today.exits(0, "history --json --outcome crashed,lost").prints("")
}

// The oldest release assigned a run to the nearest tick, which here is two hours in the future.
func TestMigratingARunAssignedToAFutureTick(t *testing.T) {
	t.Parallel()
	next := time.Now().UTC().Add(2 * time.Hour).Truncate(time.Minute)
	schedule := fmt.Sprintf("LOCKRUN_SCHEDULE=CRON_TZ=UTC %d %d * * *", next.Minute(), next.Hour())
	old, today := hosts(t, oldest, sqliteURL(t), schedule)
	old.exits(0, "-k daily -- printenv LOCKRUN_RUN_ID").prints(next.Format(time.RFC3339))

	today.exits(0, "migrate").contains("the future tick " + next.Format(time.RFC3339))
	today.exits(76, "-k daily -- true")
	today.exits(0, "-k daily --rerun -- true")
}

func TestDoneMarksOfTheRecordStore(t *testing.T) {
	t.Parallel()
	old, today := hosts(t, oldest, sqliteURL(t))
	record := "--record " + sqliteURL(t)
	old.exits(0, record+" -k k --run-id 1 -- true")

	today.exits(0, "migrate "+record)
	today.exits(76, "-k k --run-id 1 -- true")
}

func TestAnUnmigratedRecordStore(t *testing.T) {
	t.Parallel()
	record := "LOCKRUN_RECORD=" + testserver.StartRedis(t, testserver.RedisConfig{}).URL()
	old, _ := hosts(t, oldest, sqliteURL(t), record)
	next, today := hosts(t, firstOfLayout1, sqliteURL(t), record)
	old.exits(0, "-k old --run-id 1 -- true")
	next.exits(0, "-k next --run-id 1 -- true")

	today.exits(69, "-k old --run-id 1 -- true").contains("run lockrun migrate")
	today.exits(0, "-k next --run-id 2 -- true")
}

func TestMigratingFromAWrongSource(t *testing.T) {
	t.Parallel()
	_, today := hosts(t, oldest, sqliteURL(t))

	today.exits(0, "migrate").contains("nothing to migrate")
	today.exits(1, "migrate --from "+sqliteURL(t)).contains("check --from")
	today.exits(64, "migrate --from nosuch://store")
}

func TestMigrationNeedsRedisPermissions(t *testing.T) {
	t.Parallel()
	server := testserver.StartRedis(t, testserver.RedisConfig{})
	allow := func(rules string) { server.Must(strings.Fields("ACL SETUSER jobs " + rules)...) }
	allow("on >secret ~lockrun:* &lockrun:* -@all +time +get +set +del +persist +eval +zadd +zrem +zrangebylex +publish")
	old, _ := hosts(t, oldest, server.URL())
	_, today := hosts(t, oldest, "redis://jobs:secret@"+server.Addr())

	today.exits(0, "-k first -- true").prints("")
	old.seedData()
	today.exits(69, "-k second -- true").contains("run lockrun migrate")
	today.exits(69, "migrate").contains("+smembers")
	old.exits(0, "-k unfenced -- true")

	allow("+smembers +sadd +hgetall +zrange +lrange")
	today.exits(0, "migrate")
	today.checkData()
}

// oldACL is the Redis ACL that the oldest release's manual specified for jobs.
const oldACL = `on >secret ~lockrun:* -@all +evalsha +eval +time +wait +blpop +del +exists +pexpire +hget +hgetall +hset +hdel
	+sadd +smembers +lpush +lrange +lindex +ltrim +rpop +zadd +zrem +zcard +zscore +zrange +zrevrange +zrangebyscore
	+zremrangebyrank +zremrangebyscore +select +client|setname +cluster|slots`

func TestMigratingWithTheOldRedisACL(t *testing.T) {
	t.Parallel()
	server := testserver.StartRedis(t, testserver.RedisConfig{})
	allow := func(rules string) { server.Must(strings.Fields("ACL SETUSER jobs " + rules)...) }

	for i, scheme := range []string{"redis", "redis+cluster"} {
		allow(oldACL)
		prefix := fmt.Sprintf("?prefix=lockrun:%d:", i)
		old, _ := hosts(t, oldest, "redis://jobs:secret@"+server.Addr()+prefix)
		_, today := hosts(t, oldest, scheme+"://jobs:secret@"+server.Addr()+prefix)
		old.exits(0, "-k k --run-id 1 -- true")

		_, missing, _ := strings.Cut(today.exits(69, "migrate").stderr, "ACL SETUSER jobs ")
		allow(strings.ReplaceAll(missing, "'", ""))
		today.exits(0, "migrate").contains("keys: 1")
		today.exits(76, "-k k --run-id 1 -- true")
	}
}

// oldACL does not let the current build read anything. That error must not count as an outage,
// because a job of the oldest release may hold the key.
func TestTheOldRedisACLIsNotAnOutage(t *testing.T) {
	t.Parallel()
	q := testserver.StartQuorum(t, 3, testserver.RedisConfig{})
	for _, server := range q.Servers {
		server.Must(strings.Fields("ACL SETUSER jobs " + oldACL)...)
	}

	for _, url := range []string{q.URL(), q.Servers[0].URL()} {
		old, today := hosts(t, oldest, strings.Replace(url, "://", "://jobs:secret@", 1))
		old.exits(0, "-k k -- true")
		today.exits(69, "-k k --on-unavailable run -- true").contains("+get").contains("lockrun migrate")
	}
}

// If a record store was configured, the oldest release stored run ids only there.
func TestRunIDsOfTheRecordStore(t *testing.T) {
	t.Parallel()
	old, today := hosts(t, oldest, sqliteURL(t), "LOCKRUN_RECORD="+sqliteURL(t))
	old.exits(1, "-k k --run-id 1 -- false")
	old.exits(0, "-k k --run-id 2 -- true")

	today.checkHistory(old.history(), "backend", "started_at", "ended_at", "duration_s")
}
