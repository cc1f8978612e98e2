package terminal

import (
	"slices"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/core/health"
)

// movedPayment returns a job that has moved from 12:41 to 09:00, and has run on day 2.
func movedPayment(t *testing.T) *fleet {
	f, job := newFleet(t), installed(at9)
	job.Attempts, job.Changed, job.MayMove, job.Previous = 1, true, true, []core.ZonedSchedule{installed(at1241).ZonedSchedule()}

	f.ran(at1241, "1 12:41")
	f.tell(job)
	f.ran(at9, "2 09:00")
	return f
}

// refused requests a tick of the old schedule on the host "stale".
func (f *fleet) refused(tick string) {
	f.Helper()
	r := f.request(at1241, tick)
	r.Holder, r.Attempts = "stale", 1

	_, err := f.store.Acquire(f.Context(), r)
	if !backends.IsRefusal(err) {
		f.Fatalf("the old tick got %v", err)
	}
	f.source().CloseTwin(f.Context(), r.Request, err)
}

func TestCheckNamesAHostThatWasLeftBehind(t *testing.T) {
	f := movedPayment(t)
	want := func(hosts ...string) {
		t.Helper()
		if found, _ := f.want(health.OK).check(config.Config{}); !slices.Equal(found.LeftBehind, hosts) {
			t.Errorf("at %s check found %q, want %q", utc(f.now), found.LeftBehind, hosts)
		}
	}

	want()
	f.at("2 12:41").refused("2 12:41")
	want(`stale started "k" on the old schedule "41 12 * * *" (UTC) at 2027-03-02T12:41:00Z`)

	f.ran(at9, "3 09:00")
	f.at("3 13:00")
	want()
}

func TestARefusedRetryOfYesterdaysTwinHidesNoMiss(t *testing.T) {
	f := movedPayment(t)
	f.at("3 12:00").refused("2 12:41")

	if found, report := f.check(config.Config{Keys: []string{"k"}, Within: 26 * time.Hour}); found.Troubled != 1 {
		t.Errorf("check found %+v: %s", found, report)
	}
}
