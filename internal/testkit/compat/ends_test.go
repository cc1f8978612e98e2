package compat

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

// These tests cover the features added in 1.2.0: runs that were interrupted or ended without their
// lease, and crontab --to.

// seedInterruptedRun stores a run whose lockrun received SIGTERM, as it would at a shutdown.
func (h host) seedInterruptedRun() {
	h.t.Helper()
	h.exits(143, "-k payment --run-id 7 --holder web-1 -- sh -c", "kill $PPID; exec sleep 60")
}

// checkInterruptedRun checks that the host honours the state that seedInterruptedRun stored.
func (h host) checkInterruptedRun() {
	h.t.Helper()
	h.exits(75, "-k payment --run-id 7 --attempts 1 -- true").contains("not started again").contains("half done")
	h.exits(0, "-k payment --run-id 7 --standby 1m -- true").contains("web-1")
}

func TestAnInterruptedRunInAMixedFleet(t *testing.T) {
	bothWays(t, func(t *testing.T, first, second host) {
		first.seedInterruptedRun()
		second.checkInterruptedRun()
		first.exits(76, "-k payment --run-id 7 -- true")
	})
}

// The job ends before its first heartbeat, so lockrun detects the lost lease only when releasing
// it.
func TestAnUnlockedAdditionalKeyInAMixedFleet(t *testing.T) {
	bothWays(t, func(t *testing.T, first, second host) {
		deploy := first.start("-k deploy --with db --ttl 1h").running()
		second.exits(0, "unlock db --force")
		deploy.end().wants(79)
	})
}

func TestASystemCrontabInAMixedFleet(t *testing.T) {
	bothWays(t, func(t *testing.T, first, second host) {
		first.write("source", "# lockrun: defaults --prefix shop/ --ttl 10m\n# lockrun: --key report\n0 3 * * * root /bin/true\n")
		apply := "crontab --apply --system source --to " + filepath.Join(first.dir, "shop")

		first.exits(0, apply)
		second.exits(0, apply)
		if keys := keysOfJobs(testutil.ReadFile(t, first.dir, "shop")); strings.Join(keys, " ") != "shop/report" {
			t.Errorf("got the keys %q, want only shop/report", keys)
		}
	})
}
