package web

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core/health"
	"github.com/lockrun/lockrun/internal/core/snapshot"
	"github.com/lockrun/lockrun/internal/report/terminal"
)

// maxShownSnapshots limits the store requests and the page size for a job with many slots or many
// unresolved runs.
const maxShownSnapshots = 4

// snapshotCache loads output snapshots on demand. It reads each at most once per poll, however many
// viewers there are.
type snapshotCache struct {
	timeout time.Duration

	mu     sync.Mutex      // held during a read, so that the source cannot be closed concurrently
	source snapshot.Reader // nil while the store is closed
	err    error           // set by a failed read; suspends reading until the next poll
	loaded map[runRef]*snapshot.Snapshot
}

type runRef struct {
	key   string
	token int64
}

// reset empties the cache after a successful poll of source.
func (c *snapshotCache) reset(source snapshot.Reader) {
	c.mu.Lock()
	defer c.mu.Unlock()

	c.source, c.err, c.loaded = source, nil, map[runRef]*snapshot.Snapshot{}
}

// detach stops using the source. Loaded snapshots stay visible during an outage, like the rest of
// the page.
func (c *snapshotCache) detach() {
	c.mu.Lock()
	defer c.mu.Unlock()

	c.source, c.err = nil, errors.New("the stored output cannot be read while the store is unavailable")
}

// get returns the snapshot of a run, or nil.
func (c *snapshotCache) get(ctx context.Context, run runRef) (*snapshot.Snapshot, error) {
	c.mu.Lock()
	defer c.mu.Unlock()

	if s, found := c.loaded[run]; found {
		return s, nil
	}
	if c.source == nil || c.err != nil {
		return nil, c.err
	}

	// All viewers share the result, so one that disconnects must not cancel the read.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), c.timeout)
	defer cancel()

	s, err := c.source.Snapshot(ctx, run.key, run.token)
	if err != nil {
		c.err = err
		return nil, err
	}

	c.loaded[run] = s
	return s, nil
}

// Output is the stored output of one run, which is either in Run.Output or in Snapshot.
type Output struct {
	Run      *backends.Record
	Snapshot *snapshot.Snapshot // nil if there is none
	Err      error              // set if the snapshot could not be read
	Now      time.Time
}

// Running reports whether the run still holds its lease.
func (o *Output) Running() bool { return o.Run.Outcome == running }

// ID identifies the run across refreshes, whether it is running or has ended. A run without a lease
// has no token.
func (o *Output) ID() string {
	return fmt.Sprint(cmp.Or(o.Run.Token, o.Run.StartedAt.UnixMicro()), " ", o.Run.Key)
}

// Found reports whether any output is stored.
func (o *Output) Found() bool { return o.Run.Output != "" || o.Snapshot != nil }

// outputOf returns the Output for r, and registers it with the page for loadSnapshots.
func (p *Page) outputOf(r *backends.Record) *Output {
	o := &Output{Run: r, Now: p.At}
	p.outputs = append(p.outputs, o)
	return o
}

// selectOutputs chooses the runs whose output a job's page shows, and shows each run only once.
func (p *Page) selectOutputs() {
	p.selectUnresolved()

	isShown := func(r *backends.Record) bool {
		return slices.ContainsFunc(p.outputs, func(o *Output) bool { return o.ID() == (&Output{Run: r}).ID() })
	}
	if failure := p.Job.Failure(); failure != nil && !slices.ContainsFunc(p.Unresolved, UnresolvedRun.isFailure) {
		p.Failure = p.outputOf(failure)
	}

	// The oldest runs come first, because they are the ones that may be hung.
	others := slices.SortedFunc(slices.Values(p.Running), func(a, b *backends.Record) int { return a.StartedAt.Compare(b.StartedAt) })
	if ended := p.endedRun(len(others) > 0); ended != nil && !isShown(ended) {
		others = slices.Insert(others, 0, ended)
	}
	for _, r := range others[:min(len(others), maxShownSnapshots)] {
		p.Others = append(p.Others, p.outputOf(r))
	}
}

// endedRun returns the finished run whose output is the most relevant after p.Failure, or nil. On
// the page of an unhealthy group, that is never the latest run of a healthy member, unless the
// reader has selected that member.
func (p *Page) endedRun(anyRunning bool) *backends.Record {
	key := p.Member
	if len(p.Unhealthy) > 0 {
		worst := p.Unhealthy[0]
		key = cmp.Or(key, worst.Key)
		if failure := worst.Failure(); failure != nil && key == worst.Key {
			return failure
		}
	}

	i := slices.IndexFunc(p.Job.Runs, func(r *backends.Record) bool {
		return !r.Outcome.Refusal() && !health.IsMark(r) && (key == "" || r.Key == key)
	})
	if i < 0 || anyRunning {
		return nil
	}
	return p.Job.Runs[i]
}

// AwaitedOutput returns the first of the page's running jobs that has stored no output, or nil.
func (p *Page) AwaitedOutput() *backends.Record {
	for _, o := range p.Others {
		isOwnRun := o.Run.Reason == "" // otherwise the run may be dead, or is another job's
		if o.Running() && isOwnRun && !o.Found() && o.Err == nil {
			return o.Run
		}
	}
	return nil
}

// WhyNoOutput explains why the page has no output of a finished run. It returns "" if the page has
// the output or an error about it, or if no command ran.
func (p *Page) WhyNoOutput(o *Output) string {
	r := o.Run
	if o.Found() || o.Err != nil || !r.Outcome.Started() || health.IsMark(r) {
		return ""
	}

	newer := 0
	for _, x := range p.Job.Runs {
		if x.EndedAt.After(r.EndedAt) && x.Output != "" {
			newer++
		}
	}

	switch {
	case !p.Job.IsCached(r):
		return "This run is older than the history that the page has cached, but lockrun logs may have its output"
	case r.Outcome == backends.Succeeded, terminal.EndIsUnknown(r):
		return "No output is stored: the job printed nothing, or its output was not kept. Such a run keeps its output only if it is recent and used --live-output"
	case newer >= maxOutputs && p.Job.keys > 0:
		return fmt.Sprintf("The page has the output of only the last %d unsuccessful runs of a group, but lockrun logs may have more", maxOutputs)
	case newer >= maxOutputs:
		return fmt.Sprintf("Any output has expired, because only the last %d unsuccessful runs keep theirs", maxOutputs)
	}
	return "No output was kept: " + terminal.WhereOutputIs(r)
}

// IsCached reports whether r is from the cached history. Any other record lacks its output.
func (j *Job) IsCached(r *backends.Record) bool { return slices.Contains(j.Runs, r) }

// loadSnapshots reads the snapshots of the runs whose output the page shows.
func (p *Page) loadSnapshots(ctx context.Context, cache *snapshotCache) {
	for _, o := range p.outputs {
		if o.Run.Token == 0 || o.Run.Output != "" {
			continue
		}

		s, err := cache.get(ctx, runRef{o.Run.Key, o.Run.Token})
		if s != nil && s.Output != "" {
			o.Snapshot = s
		}
		o.Err = err
	}
}
