package testscripts

import (
	"context"
	"strings"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/sqlite"
	"github.com/lockrun/lockrun/internal/schedule"
	"github.com/lockrun/lockrun/internal/testkit/backdate"
	"github.com/lockrun/lockrun/lease"
)

// cmdRanAt implements "ranat KEY FILE AGO", which records a success in the script's store for the
// last tick that is at least AGO in the past. FILE contains the schedule, in UTC.
func cmdRanAt(ts *testscript.TestScript, args []string) {
	expr := strings.TrimSpace(ts.ReadFile(args[1]))
	cron, err := schedule.ParseIn(expr, "UTC")
	ts.Check(err)
	tick := cron.Before(time.Now().Add(-duration(ts, args[2])))

	ts.Check(ranAt(ts.Getenv("DB"), args[0], expr, tick))
}

// ranAt records a backdated success for tick in the SQLite store at file.
func ranAt(file, key, expr string, tick time.Time) error {
	url, err := backends.ParseURL("sqlite://" + file)
	if err != nil {
		return err
	}
	store, err := sqlite.Open(url, backends.Options{})
	if err != nil {
		return err
	}

	b := lease.New(backdate.Store{Store: store, Behind: time.Since(tick)}, backends.Options{})
	defer b.Close()

	l, err := b.Acquire(context.Background(), backends.Request{Key: key, Owner: backends.NewOwner(), Holder: "earlier",
		TTL: time.Hour, Slots: 1, RunID: tick.Format(time.RFC3339), Schedule: expr, Zone: "UTC"})
	if err != nil {
		return err
	}
	return l.Release(context.Background(), backends.End{Outcome: backends.Succeeded})
}
