package lease_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/memory"
	"github.com/lockrun/lockrun/internal/client/survey"
	"github.com/lockrun/lockrun/internal/core/roster"
	"github.com/lockrun/lockrun/lease"
	. "github.com/lockrun/lockrun/lease/internal/leasetest"
	"github.com/lockrun/lockrun/lease/internal/storage"
)

// rosterCounter is a store that counts how often the roster of "k" is written.
type rosterCounter struct {
	*memory.Store
	writes int
}

func (s *rosterCounter) Swap(ctx context.Context, name, version string, data []byte) (backends.Item, time.Time, error) {
	if name == storage.RosterName("k") {
		s.writes++
	}
	return s.Store.Swap(ctx, name, version, data)
}

func TestAllDeadHostsOfFiveHundredAreReported(t *testing.T) {
	const hosts, ticks = 500, 4

	withFleet(t, 0, func(f *cronFleet) {
		counter := &rosterCounter{Store: f.store}
		f.b = lease.New(counter, backends.Options{}).(fleetBackend)

		order := rand.New(rand.NewPCG(1, 1))
		for range ticks {
			var holders []string
			for _, n := range order.Perm(hosts) {
				holders = append(holders, fmt.Sprint("host-", n))
			}
			f.ticks(1, strings.Join(holders, " "))
		}
		if counter.writes > ticks+1 { // the lease holder may write the roster too
			f.Errorf("the roster was written %d times in %d ticks", counter.writes, ticks)
		}

		f.ticks(3, "host-0")
		entries, err := survey.Collect(f.b.Survey(f.Context(), backends.Selection{Roster: roster.Always, History: roster.Unsummed}))
		Must(f.T, err)

		if silent := strings.Count(describeHosts(entries[0]), "silent"); silent != hosts-1 {
			f.Errorf("%d hosts are reported as silent, want %d", silent, hosts-1)
		}
	})
}
