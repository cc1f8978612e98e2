package sim

import (
	"context"
	"errors"
	"math/rand/v2"
	"strings"
	"time"

	product "github.com/lockrun/lockrun/internal/client/run"
	"github.com/lockrun/lockrun/internal/storekit/limiter"
	"github.com/lockrun/lockrun/internal/storekit/retry"
)

// Snapshots selects what happens to the snapshot writes of a run with --live-output. Unlike other
// faults, these are not recorded and grant no exemption: the run must satisfy every rule as if they
// had not occurred.
type Snapshots string

// The empty value is a run without --live-output.
const (
	SnapshotsWork Snapshots = "work"
	SnapshotsHang Snapshots = "hang"
	SnapshotsFail Snapshots = "fail"
	SnapshotsLate Snapshots = "late"
)

const hookTimeout = 10 * time.Second // --hook-timeout

// liveOutput gives --live-output to the runs of some plans, and adds jobs that last long enough for
// periodic snapshots.
func (g *generator) liveOutput() {
	if g.plan.Seed%kindsOfPlans != 4 || g.plan.Seed/kindsOfPlans%3 != 0 {
		return
	}

	for range 2 {
		g.add(Run{At: g.from + g.upTo(g.busy), Host: g.host(), Wait: time.Minute, Job: 10*time.Second + g.upTo(25*time.Second)})
	}
	for i, step := range g.plan.Steps {
		if r, ok := step.(Run); ok && !r.Script {
			r.Snapshots = pick(g.Rand, SnapshotsWork, SnapshotsHang, SnapshotsFail, SnapshotsLate)
			g.plan.Steps[i] = r
		}
	}
}

func (r *run) liveOutput() *product.LiveOutput {
	if r.Snapshots == "" {
		return nil
	}
	return &product.LiveOutput{Output: func() string { return now().String() }, FinalTimeout: hookTimeout}
}

// snapshotWrites is a process's snapshot fault, and the context of its latest snapshot write until
// that write returns.
type snapshotWrites struct {
	fault    Snapshots
	inFlight context.Context
}

func (x *exchange[T]) writesSnapshot() bool { return strings.HasPrefix(x.what, "swap l/") }

// checkSnapshots checks that no renewal or second snapshot is sent while a snapshot write is in
// flight, because a client that handles one request at a time would queue it behind that write. It
// also checks that snapshots were requested and go to the main store, and injects the snapshot
// fault.
func (x *exchange[T]) checkSnapshots() {
	p, writes := x.p, &x.p.snapshots
	blocked := writes.inFlight != nil && retry.Ended(writes.inFlight) == nil

	switch {
	case x.writesSnapshot() && (writes.fault == "" || x.server.index != 0):
		p.w.violate(HarmlessSnapshots, "%s writes an unrequested snapshot to %s", p.name, x.server.name)
	case x.writesSnapshot() && blocked:
		p.w.violate(HarmlessSnapshots, "%s has two snapshots in flight", p.name)
	case limiter.IsRenewal(x.ctx) && blocked && p.runsJob():
		p.w.violate(HarmlessSnapshots, "a renewal of %s has to wait for a snapshot", p.name)
	}

	if x.writesSnapshot() {
		writes.inFlight = x.ctx
		x.serve = withSnapshotFault(p.w, p.random, writes.fault, x.serve)
	}
}

func (p *process) runsJob() bool {
	for _, r := range p.w.runs {
		if r.process == p {
			return r.job.running()
		}
	}
	return false
}

func withSnapshotFault[T any](w *world, random *rand.Rand, fault Snapshots, serve func(func(T, error))) func(func(T, error)) {
	return func(reply func(T, error)) {
		switch fault {
		case SnapshotsHang:
		case SnapshotsFail:
			reply(*new(T), errors.New("the document is too large"))
		case SnapshotsLate:
			w.after(between(random, 0, longestDelay), func() { serve(reply) })
		default:
			serve(reply)
		}
	}
}
