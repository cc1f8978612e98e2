package lease_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/survey"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/core/roster"
	"github.com/lockrun/lockrun/internal/testkit/hookstore"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
	"github.com/lockrun/lockrun/lease"
	"github.com/lockrun/lockrun/lease/internal/storage"
)

func TestAllDeadHostsOfFiveHundredAreReported(t *testing.T) {
	const hosts, ticks = 500, 4

	withFleet(t, 0, func(f *cronFleet) {
		writes := 0
		counter := &hookstore.Store{Store: f.store, Before: func(_ context.Context, r hookstore.Request) error {
			if r.Op == hookstore.Swap && r.Names[0] == storage.RosterName("k") {
				writes++
			}
			return nil
		}}
		f.b = lease.New(counter.WithOptional(), backends.Options{}).(fleetBackend)

		order := rand.New(rand.NewPCG(1, 1))
		for range ticks {
			var holders []string
			for _, n := range order.Perm(hosts) {
				holders = append(holders, fmt.Sprint("host-", n))
			}
			f.ticks(1, strings.Join(holders, " "))
		}
		if writes > ticks+1 { // the lease holder may write the roster too
			f.Errorf("the roster was written %d times in %d ticks", writes, ticks)
		}

		f.ticks(3, "host-0")
		entries, err := survey.Collect(f.b.Survey(f.Context(), core.Selection{Roster: roster.Always, History: roster.Unsummed}))
		testutil.Check(f.T, err)

		if silent := strings.Count(describeHosts(entries[0]), "silent"); silent != hosts-1 {
			f.Errorf("%d hosts are reported as silent, want %d", silent, hosts-1)
		}
	})
}
