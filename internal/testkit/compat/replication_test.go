package compat

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/lockrun/lockrun/internal/testkit/compat/releases"
	"github.com/lockrun/lockrun/internal/testkit/testserver"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

// Confirming writes must cost nothing while replication works.
func TestReplicatedStoresGetNoMoreRequestsThanBefore(t *testing.T) {
	t.Parallel()
	mariaDB, _ := testserver.ReplicateMariaDB(t, "rpl_semi_sync_master_wait_point = AFTER_SYNC")
	postgres := testserver.ReplicatePostgres(t, testserver.StartPostgres(t, testserver.PostgresConfig{}))

	for _, servers := range []testserver.Replicated{mariaDB, postgres, testserver.ReplicateRedis(t, testserver.StartRedis)} {
		proxy := testserver.StartProxy(t, servers.Primary)
		old, today := hosts(t, releases.Latest(), strings.Replace(servers.URL, servers.Primary, proxy.Addr(), 1))
		today.exits(0, "init")

		for name, use := range map[string]func(h host, key string){
			"a run": func(h host, key string) { h.exits(0, "--run-id 1 --attempts 1 -k "+key+" -- true") },
			"done":  func(h host, key string) { h.exits(0, "done --run-id 1 "+key) },
			"a script": func(h host, key string) {
				h.exits(0, "release --status 0 -k "+key+" --token "+h.exits(0, "acquire --ttl 1m --run-id 1 -k "+key).stdout)
			},
		} {
			// A slow run starts background requests, and a connection's last message may be counted
			// with the next run, so compare medians.
			median := func(h host) int {
				var counts []int
				for i := range 11 {
					before := proxy.Requests()
					use(h, fmt.Sprint(h.name, strings.ReplaceAll(name, " ", "-"), i))
					counts = append(counts, proxy.Requests()-before)
				}
				slices.Sort(counts)
				return counts[len(counts)/2]
			}

			if before, now := median(old), median(today); now > before {
				t.Errorf("%s: %s takes %d requests, but took %d in %s", servers.URL, name, now, before, releases.Latest().Version)
			}
		}
	}
}

func TestAStandbyOfThePreviousReleaseSkipsASuccessThatWasRewritten(t *testing.T) {
	t.Parallel()
	servers := testserver.ReplicateRedis(t, testserver.StartRedis)
	proxy := testserver.StartProxy(t, servers.Primary)

	old, today := hosts(t, releases.Latest(), servers.URL)
	options := "--run-id 1 --standby 2h -k k"

	holder := today.with("LOCKRUN_BACKEND=" + strings.Replace(servers.URL, servers.Primary, proxy.Addr(), 1)).start(options).running()
	standby := old.start(options)
	today.await(`"waiters":1`, "status --json k")

	resume := servers.Pause()
	before := proxy.Accepted()
	holder.stdin.Close()
	testutil.Await(t, "the holder retries on a new connection", func() bool { return proxy.Accepted() > before })
	resume()

	holder.end().wants(0)
	standby.end().wants(76)
	if runs := old.exits(0, "history --json k").stdout; strings.Count(runs, `"outcome":"succeeded"`) != 1 {
		t.Errorf("%s reads this history, want one success:\n%s", old.name, runs)
	}
}
