package compat

import (
	"fmt"
	"strings"
	"testing"

	"github.com/lockrun/lockrun/internal/testkit/compat/releases"
	"github.com/lockrun/lockrun/internal/testkit/testserver"
)

// store is a running server.
type store struct {
	pattern string // a URL in which SPACE stands for a test's namespace
	env     []string
}

func (s store) url(space string) string { return strings.ReplaceAll(s.pattern, "SPACE", space) }

func (s store) is(scheme string) bool { return strings.HasPrefix(s.pattern, scheme+":") }

var stores = []struct {
	name  string
	since int // the first layout that supported the store
	start func(t *testing.T) store
}{
	{name: "sqlite", start: func(t *testing.T) store { return store{pattern: "sqlite://" + t.TempDir() + "/SPACE.db"} }},
	{name: "redis", start: defaultStore("redis", "?prefix=SPACE:")},
	{name: "sentinel", start: defaultStore("redis-sentinel", "?prefix=SPACE:")},
	{name: "cluster", start: defaultStore("redis-cluster", "?prefix=SPACE:")},
	{name: "quorum", start: defaultStore("redis-quorum", "?prefix=SPACE:")},
	{name: "mysql", start: defaultStore("mariadb", "?table=SPACE")},
	{name: "zookeeper", start: func(t *testing.T) store {
		return store{pattern: "zookeeper://ops:secret@" + testserver.StartZooKeeper(t, testserver.ZooKeeperConfig{}).Addr() + "/SPACE"}
	}},
	{name: "kafka", start: defaultStore("kafka", "")},
	{name: "firestore", start: func(t *testing.T) store {
		emulator := "FIRESTORE_EMULATOR_HOST=" + testserver.StartFirestore(t).Addr()
		return store{pattern: "firestore://project/SPACE", env: []string{emulator}}
	}},
	{name: "postgres", since: 1, start: defaultStore("postgres", "?table=SPACE")},
	{name: "etcd", since: 1, start: defaultStore("etcd", "")},
	{name: "nats", since: 1, start: defaultStore("nats", "")},
	{name: "kubernetes", since: 1, start: func(t *testing.T) store {
		k := testserver.StartKubernetes(t)
		for _, r := range releases.OfLayout1() {
			k.Kubectl("create", "namespace", spaceOf(r))
		}
		return store{pattern: "kubernetes://SPACE", env: []string{"KUBECONFIG=" + k.Admin()}}
	}},
	{name: "s3", since: 1, start: cloud("s3")},
	{name: "gs", since: 1, start: cloud("gs")},
	{name: "azblob", since: 1, start: cloud("azblob")},
	{name: "dynamodb", since: 1, start: cloud("dynamodb")},
}

// defaultStore returns a function that starts a store of this kind, and appends query to its URL.
func defaultStore(kind, query string) func(t *testing.T) store {
	return func(t *testing.T) store {
		s := testserver.StartStore(t, kind, "SPACE")
		return store{pattern: s.URL + query, env: s.Env}
	}
}

// cloudCredentials are fake credentials that stop the clients from searching for real ones.
var cloudCredentials = []string{"AWS_ACCESS_KEY_ID=id", "AWS_SECRET_ACCESS_KEY=secret", "AWS_REGION=us-east-1",
	"AWS_EC2_METADATA_DISABLED=true", "AZURE_STORAGE_KEY=" + testserver.AzureKey}

func cloud(kind string) func(t *testing.T) store {
	return func(t *testing.T) store {
		s := testserver.StartStore(t, kind, "SPACE")
		return store{pattern: s.URL, env: append([]string{"GCE_METADATA_HOST=" + s.Server.Addr()}, cloudCredentials...)}
	}
}

func spaceOf(r releases.Release) string { return "r" + r.Commit }

// TestStores starts each server once, and uses it for every release that supports the store.
func TestStores(t *testing.T) {
	t.Parallel()
	built(t, releases.Latest())
	for _, kind := range stores {
		t.Run(kind.name, func(t *testing.T) {
			t.Parallel()
			s := kind.start(t)

			for _, r := range releases.OfLayout1() {
				t.Run(r.Commit, func(t *testing.T) { testData(t, s, r) })
			}
			if kind.since == 0 {
				t.Run("migration", func(t *testing.T) { testMigration(t, s) })
				t.Run("both layouts", func(t *testing.T) { testBothLayouts(t, s) })
			}
			if kind.since == 0 && !strings.HasPrefix(s.pattern, "redis+") {
				t.Run("batches", func(t *testing.T) { testBatches(t, s) })
			}
		})
	}
}

// testData checks that the current build can read the data of release r, and can share the store
// with r if that is the previous release.
func testData(t *testing.T, s store, r releases.Release) {
	old, today := hosts(t, r, s.url(spaceOf(r)), s.env...)
	old.exits(0, "init")
	old.seedData()
	old.exits(3, "-k noisy --keep-output 1KB -- sh -c", "echo last words; exit 3")

	today.checkHistory(old.history())
	today.exits(0, "logs noisy").contains("last words")
	today.checkData()

	if r.AtLeast("1.0.0") {
		old.exits(0, "pause --host drained --reason kernel")
		today.exits(75, "-v -k unknown --holder drained -- true").contains("kernel")
	}
	if r.AtLeast("1.1.0") {
		old.seedDelayAndStreak()
		today.checkDelayAndStreak()
	}
	if r.AtLeast("1.3.0") {
		old.seedInterruptedRun()
		today.checkInterruptedRun()
	}

	if r.AtLeast("1.9.0") {
		// --apply writes nothing unless the job has the same variables that select the store.
		variables := strings.Join(s.env, "\n")
		old.applyCrontab(fmt.Sprintf("%s\n%s true # lockrun: --key expected -b '%s'", variables, scheduleOn(10), s.url(spaceOf(r))))
		today.wantNextTick("expected", 10)
	}

	if r.AtLeast("1.10.0") {
		checkOldMove(payersAfterRun(old, today, "moved", "-b "+s.url(spaceOf(r)), s.env...))
	}

	if r == releases.Latest() {
		testSideBySide(old, today)
		checkMove(payersAfterRun(old, today, "moving", "-b "+s.url(spaceOf(r)), s.env...))
	}
}

// testSideBySide hands a key over from each host to the other.
func testSideBySide(old, today host) {
	for _, pair := range [][2]host{{old, today}, {today, old}} {
		first, second := pair[0], pair[1]
		job := first.start("-k shared --heartbeat 200ms --run-id " + first.name).running()
		second.exits(75, "-k shared -- true")

		waiter := second.start("-k shared --wait 2m")
		first.await(`"waiters":1`, "status --json shared")
		job.end().wants(0).prints("")
		waiter.end().wants(0).prints("started")
		second.exits(76, "-k shared --run-id "+first.name+" -- true")
	}

	today.exits(0, "pause shared")
	old.exits(75, "-k shared -- true")
	today.checkHistory(old.history())
}
