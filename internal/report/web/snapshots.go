package web

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/snapshot"
)

// maxShownSnapshots limits the requests and the size of the page of a job with many slots.
const maxShownSnapshots = 4

// snapshotCache loads output snapshots on demand. It reads each at most once per poll, however many viewers there are.
type snapshotCache struct {
	timeout time.Duration

	mu     sync.Mutex      // held during a read, so that the source cannot be closed meanwhile
	source snapshot.Reader // nil while the store is closed
	err    error           // of a failed read; it suspends reading until the next poll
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

// detach stops using the source. Loaded snapshots stay visible during an outage, like the rest of the page.
func (c *snapshotCache) detach() {
	c.mu.Lock()
	defer c.mu.Unlock()

	c.source = nil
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

// ShownSnapshot is an output snapshot together with its run.
type ShownSnapshot struct {
	*snapshot.Snapshot
	Run *backends.Record
}

// Text returns the output with each carriage return as a line break, which keeps progress bars readable.
func (s ShownSnapshot) Text() string {
	return strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(s.Output)
}

// Running reports whether the run still holds its lease.
func (s ShownSnapshot) Running() bool { return s.Run.Outcome == running }

// loadSnapshots adds the snapshots that a job's or a run's page shows. The overview shows none.
func (p *Page) loadSnapshots(ctx context.Context, cache *snapshotCache) {
	for _, r := range p.runsWithSnapshots() {
		if r == nil || r.Token == 0 || r.Output != "" {
			continue
		}

		s, err := cache.get(ctx, runRef{r.Key, r.Token})
		if err != nil {
			p.SnapshotErr = err
		}
		if s != nil && s.Output != "" {
			p.Snapshots = append(p.Snapshots, ShownSnapshot{Snapshot: s, Run: r})
		}
	}
}

// runsWithSnapshots returns the runs whose snapshots belong on the page. Elements may be nil.
func (p *Page) runsWithSnapshots() []*backends.Record {
	if p.Name != "job" {
		return []*backends.Record{p.Run}
	}

	// The oldest runs come first, because they are the ones that may be hung.
	runs := slices.SortedFunc(slices.Values(p.Job.Held), func(a, b *backends.Record) int { return a.StartedAt.Compare(b.StartedAt) })
	runs = runs[:min(len(runs), maxShownSnapshots)]

	switch failure := p.Job.Failure(); {
	case failure != nil:
		return append(runs, failure)
	case len(runs) == 0 && len(p.Job.Runs) > 0:
		return p.Job.Runs[:1]
	}
	return runs
}

// HasSnapshotOf reports whether the page shows a snapshot of r.
func (p *Page) HasSnapshotOf(r *backends.Record) bool {
	return slices.ContainsFunc(p.Snapshots, func(s ShownSnapshot) bool { return s.Run == r })
}
