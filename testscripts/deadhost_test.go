package testscripts

import (
	"context"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/sqlite"
	"github.com/lockrun/lockrun/internal/testkit/backdate"
	"github.com/lockrun/lockrun/lease"
)

// cmdDiedAt implements "diedat KEY AGO KIND", which stores a 45-minute lease that host app-3
// acquired AGO in the past and never renewed. KIND is "heartbeat" for a lease with a heartbeat,
// "lock-delay" for the same with a lock delay of an hour, or "script" for a lease without a
// heartbeat.
func cmdDiedAt(ts *testscript.TestScript, args []string) {
	url, err := backends.ParseURL("sqlite://" + ts.Getenv("DB"))
	ts.Check(err)
	store, err := sqlite.Open(url, backends.Options{})
	ts.Check(err)

	b := lease.New(backdate.Store{Store: store, Behind: duration(ts, args[1])}, backends.Options{})
	defer b.Close()

	hasHeartbeat := args[2] != "script"
	var lockDelay time.Duration
	if args[2] == "lock-delay" {
		lockDelay = time.Hour
	}

	_, err = b.Acquire(context.Background(), backends.Request{Key: args[0], Owner: backends.NewOwner(), Holder: "app-3",
		TTL: 45 * time.Minute, LockDelay: lockDelay, Slots: 1, Attachable: true, AutoRenewed: hasHeartbeat, Stoppable: hasHeartbeat})
	ts.Check(err)
}
