package web

import (
	"context"
	"fmt"
	"io"
	"slices"
	"sync/atomic"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/metrics"
)

const (
	pollInterval = 5 * time.Second
	scanInterval = time.Minute      // between two reads of the history of all keys
	overlap      = 10 * time.Minute // a record may be written this long after its run ended
)

// View is an immutable snapshot of a store.
type View struct {
	Store  string
	At     time.Time // of the last answer, by the store's clock; zero before the first
	Err    error     // set if the last poll failed
	States []backends.State
	Jobs   []*Job // worst first
}

// reader polls the store for all viewers.
type reader struct {
	o        Options
	timeout  time.Duration // per request
	source   Source        // nil until opened
	cache    cache
	metrics  metrics.Set
	versions map[string]string // by key; changes whenever a run starts or ends
	polled   time.Time         // the last poll, by the store's clock
	scanned  time.Time         // the last read of all keys
	wanted   chan struct{}     // requests a poll
	latest   atomic.Pointer[result]
}

// result is what a poll publishes.
type result struct {
	View
	expires  time.Time     // by this host's clock
	replaced chan struct{} // closed after the next poll
}

func newReader(o Options) *reader {
	// With the default timeout, a dead store then shows within 10 seconds, the poll interval included.
	r := &reader{o: o, timeout: o.Timeout * 4 / 5, cache: cache{}, wanted: make(chan struct{}, 1)}
	r.latest.Store(&result{replaced: make(chan struct{})})
	return r
}

// run polls the store on demand. It backs off if the store is slow.
func (r *reader) run(ctx context.Context) {
	defer r.close()
	for {
		select {
		case <-r.wanted:
		case <-ctx.Done():
			return
		}
		began := time.Now()
		v, err := r.poll(ctx)
		took := time.Since(began)
		pause := max(pollInterval-took, 4*took)
		if err != nil { // keep showing the last answer
			r.close()
			v, pause = r.latest.Load().View, pollInterval-took
			v.Err = err
		}
		old := r.latest.Swap(&result{v, time.Now().Add(pause + pollInterval), make(chan struct{})})
		close(old.replaced)
		backends.Sleep(ctx, pause)
	}
}

func (r *reader) close() {
	if r.source != nil {
		_ = r.source.Close() // nothing was written
		r.source = nil
	}
}

// request asks for another poll, and returns the result that it will replace.
func (r *reader) request() *result {
	latest := r.latest.Load()
	select {
	case r.wanted <- struct{}{}:
	default: // already requested
	}
	return latest
}

// view returns the latest snapshot. If that is stale, it first waits for the next poll.
func (r *reader) view(ctx context.Context) *View {
	if latest := r.request(); time.Now().After(latest.expires) {
		select {
		case <-latest.replaced:
		case <-time.After(r.o.Timeout):
		case <-ctx.Done():
		}
	}
	return &r.latest.Load().View
}

// poll fetches all leases and the new records.
func (r *reader) poll(ctx context.Context) (View, error) {
	if r.source == nil {
		source, err := r.o.Open()
		if err != nil {
			return View{}, err
		}
		r.source = source
	}
	now, err := backends.Within(ctx, r.timeout, r.source.Now)
	if err != nil {
		return View{}, err
	}
	states, err := backends.Within(ctx, r.timeout, func(ctx context.Context) ([]backends.State, error) { return r.source.Status(ctx) })
	if err != nil {
		return View{}, err
	}
	versions := map[string]string{}
	for _, s := range states {
		versions[s.Key] += fmt.Sprint(s.State, s.Token, s.Ended, ",")
	}
	if r.polled.IsZero() {
		r.scanned = now // the first poll finds every key changed
	}
	if now.Sub(r.scanned) < scanInterval {
		err = r.readChanged(ctx, versions)
	} else {
		err = r.readAll(ctx, now)
	}
	if err != nil {
		return View{}, err
	}
	r.versions, r.polled = versions, now
	r.metrics.SetStates(states)
	now = now.In(r.o.Zone)
	return View{Store: r.source.Name(), At: now, States: states, Jobs: r.cache.jobs(states, now)}, nil
}

// readChanged reads the history of the keys that changed. It takes a few at a time, so that a million records need not fit in memory.
func (r *reader) readChanged(ctx context.Context, versions map[string]string) error {
	var keys []string
	for key, version := range versions {
		if r.versions[key] != version {
			keys = append(keys, key)
		}
	}
	for some := range slices.Chunk(keys, 4) {
		found := make([][]backends.Record, len(some))
		err := backends.Each(len(some), func(i int) (err error) {
			found[i], err = r.readKey(ctx, some[i], initialLimit(len(keys)))
			return err
		})
		if err != nil {
			return err
		}
		r.cache.add(slices.Concat(found...), r.metrics.Add)
	}
	return nil
}

// readKey reads the new records of a key. The first poll reads up to limit runs, and as many refusals.
func (r *reader) readKey(ctx context.Context, key string, limit int) ([]backends.Record, error) {
	if !r.polled.IsZero() {
		return r.history(ctx, backends.Query{Key: key, Since: r.polled.Add(-overlap)})
	}
	runs, err := r.history(ctx, backends.Query{Key: key, Limit: limit, Outcomes: backends.Runs})
	if err != nil {
		return nil, err
	}
	refusals, err := r.history(ctx, backends.Query{Key: key, Limit: limit, Outcomes: backends.Refusals})
	return append(runs, refusals...), err
}

// initialLimit returns how many runs to read per key. It changes in big steps, so that the counters of lockrun metrics rarely jump.
func initialLimit(keys int) int {
	n := 1000
	for n > minPerKey && n*keys > 2*maxRuns {
		n /= 2
	}
	return n
}

// readAll reads the new records of all keys, because refusals do not change a key's version.
func (r *reader) readAll(ctx context.Context, now time.Time) error {
	records, err := r.history(ctx, backends.Query{Since: r.scanned.Add(-overlap)})
	if err == nil {
		r.cache.add(records, r.metrics.Add)
		r.scanned = now
	}
	return err
}

func (r *reader) history(ctx context.Context, q backends.Query) ([]backends.Record, error) {
	return backends.Within(ctx, r.timeout, func(ctx context.Context) ([]backends.Record, error) { return r.source.History(ctx, q) })
}

// WriteMetrics prints the text of /metrics once. It returns only errors of the store, so w should be a buffer.
func WriteMetrics(ctx context.Context, o Options, w io.Writer) error {
	r := newReader(o)
	defer r.close()
	if _, err := r.poll(ctx); err != nil {
		return err
	}
	r.metrics.Print(w)
	return nil
}
