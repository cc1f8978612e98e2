package compat

import (
	"slices"
	"strings"
	"testing"

	"github.com/lockrun/lockrun/internal/testkit/compat/releases"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

// These tests cover the features added in 1.1.0: additional keys, lock delays, --pause-after, and
// crontab source files.

// seedDelayAndStreak stores a lock delay on a job's own key and on an additional key, and the first
// of the two failures that pause another job.
func (h host) seedDelayAndStreak() {
	h.t.Helper()
	h.exits(137, "-k delayed --with further --lock-delay 1h -c", "kill -9 $$")
	h.exits(1, "-k streak --pause-after 2 -- false")
}

// checkDelayAndStreak checks that the host honours the state that seedDelayAndStreak stored.
func (h host) checkDelayAndStreak() {
	h.t.Helper()
	h.exits(75, "-v -k delayed -- true").contains("lock delay")
	h.exits(75, "-v -k further -- true").contains("lock delay")

	h.exits(1, "-k streak --pause-after 2 -- false")
	h.exits(75, "-v -k streak -- true").contains("paused")
}

func TestDelaysAndStreaksInAMixedFleet(t *testing.T) {
	bothWays(t, func(t *testing.T, first, second host) {
		first.seedDelayAndStreak()
		second.checkDelayAndStreak()

		first.exits(75, "-k streak -- true")
		first.exits(0, "resume streak")
		second.exits(0, "-k streak --pause-after 2 -- true")
	})
}

func TestSeveralKeysInAMixedFleet(t *testing.T) {
	bothWays(t, func(t *testing.T, first, second host) {
		deploy := first.start("-k deploy --with db --with-slot heavy=2").running()
		second.exits(75, "-v -k backup --with db -- true").contains("deploy")

		encode := second.start("-k encode --with-slot heavy=2").running()
		first.exits(75, "-k third --with-slot heavy=2 -- true")
		encode.end().wants(0)

		backup := second.start("-k backup --with db --wait 2m")
		first.await(`"waiters":1`, "status --json db")
		deploy.end().wants(0)
		backup.end().wants(0).prints("started")
	})
}

// A job's key must not depend on which release adopts its crontab or converts the source file.
func TestKeysOfAdoptedCrontabs(t *testing.T) {
	t.Parallel()
	jobs := testutil.ReadFile(t, "testdata/crontab")

	for _, r := range releases.Since("1.1.0") {
		old, today := hosts(t, r, sqliteURL(t))
		old.write("plain", jobs)
		old.write("system", withUsers(jobs))
		old.write("converted", old.exits(0, "crontab --prefix team/ --standby 1h plain").stdout+"\n")

		for _, c := range []struct{ adopt, convert string }{
			{adopt: "--adopt plain"},
			{adopt: "--adopt --prefix team/ plain"},
			{adopt: "--adopt converted"},
			{adopt: "--adopt --system system", convert: "--system"},
		} {
			keys := func(adopter, converter host) []string {
				adopter.write("source", adopter.exits(0, "crontab "+c.adopt).stdout+"\n")
				return keysOfJobs(converter.exits(0, "crontab "+c.convert+" source").stdout)
			}

			want := keys(old, old)
			if len(want) < 25 {
				t.Fatalf("%s of %s gives too few keys: %q", c.adopt, old.name, want)
			}
			for _, adopter := range []host{old, today} {
				if got := keys(adopter, today); !slices.Equal(got, want) {
					t.Errorf("after %s by %s, the current build gives the keys\n%q\nbut %s gave\n%q", c.adopt, adopter.name, got, old.name, want)
				}
			}
		}
	}
}

// keysOfJobs returns the keys in a converted crontab, ignoring comments.
func keysOfJobs(crontab string) (keys []string) {
	for line := range strings.Lines(crontab) {
		if key := convertedKey.FindStringSubmatch(line); key != nil && !strings.HasPrefix(line, "#") {
			keys = append(keys, key[1])
		}
	}
	return keys
}
