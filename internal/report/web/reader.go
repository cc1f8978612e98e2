package web

import (
	"context"
	"io"
	"maps"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/survey"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/core/health"
	"github.com/lockrun/lockrun/internal/core/roster"
	"github.com/lockrun/lockrun/internal/report/metrics"
	"github.com/lockrun/lockrun/internal/storekit/retry"
)

const (
	pollInterval = 5 * time.Second
	// scanInterval is the time between scans for new refusals. It is below a minute, so that a
	// scraper with a one-minute interval sees them.
	scanInterval = 50 * time.Second
	// probeInterval is the longest time without a store request between two polls.
	probeInterval = staleAfter / 2
)

// View is an immutable copy of a store's state.
type View struct {
	Store  string
	Prefix string    // see Options.Prefix
	At     time.Time // of the last successful poll, on the store's clock; zero before the first
	Err    error     // set if the last poll failed
	Jobs   []*Job    // worst first

	Missing bool // the store's file has been missing or empty since the server started

	staleAt time.Time // when a newer View is overdue, on this host's clock; zero before the first poll
	fleet   roster.Fleet
	audit   []backends.Record // operator actions, newest first
	groups  groups
	metrics *metrics.Set
}

// reader polls the store for all viewers.
type reader struct {
	o        Options
	interval time.Duration // between polls; pollInterval except in tests
	timeout  time.Duration // for the first request of a poll
	source   survey.Source // nil until opened
	existed  bool          // see checkExists
	cache    cache
	metrics  metrics.Set
	feed     survey.Feed
	wanted   chan struct{} // requests a poll
	latest   atomic.Pointer[result]

	snapshots snapshotCache
}

// result is what a poll publishes.
type result struct {
	View
	expires  time.Time     // when requests start to wait for the next poll, on this host's clock
	replaced chan struct{} // closed after the next poll
}

func newReader(o Options) *reader {
	// Use 4/5 of the timeout, so that by default the page reports an outage within 10 seconds,
	// including the poll interval.
	r := &reader{o: o, interval: pollInterval, timeout: o.Timeout * 4 / 5, cache: cache{}, wanted: make(chan struct{}, 1)}
	r.snapshots.timeout = r.timeout
	r.feed = survey.Feed{
		Selection: core.Selection{Prefix: o.Prefix, Queues: true, Outputs: !o.MetricsOnly},
		First:     firstDepth, Rescan: scanInterval, Hosts: true, Unresolved: true,
	}
	// With MetricsOnly no open page polls continuously, so every poll can scan for new refusals.
	if o.MetricsOnly {
		r.feed.Rescan = 0
	}

	r.latest.Store(&result{replaced: make(chan struct{})})
	return r
}

// run polls the store on demand. It backs off if the store is slow.
func (r *reader) run(ctx context.Context) {
	defer r.close()

	previous := time.Duration(math.MaxInt64) // the duration of the last successful poll
	for {
		select {
		case <-r.wanted:
		case <-ctx.Done():
			return
		}

		began := time.Now()
		v, err := r.poll(ctx)
		took := time.Since(began)
		delay := r.interval - took

		if err == nil {
			// Ignore a single slow poll, during which the store or this process may have been frozen.
			usual := min(took, previous)
			previous, delay = took, max(delay, 4*usual)

			// A slow store is polled every 5*usual, which must not make its data stale.
			v.staleAt = began.Add(max(staleAfter, 10*usual))
		} else { // keep showing the last successful view
			r.close()
			v = r.latest.Load().View
			v.Err = err
		}

		old := r.latest.Swap(&result{v, time.Now().Add(delay + r.interval), make(chan struct{})})
		close(old.replaced)
		r.backOff(ctx, delay)
	}
}

// backOff waits for delay. It probes the store during a long delay, and returns early if a probe
// fails, so that the next poll reports the outage.
func (r *reader) backOff(ctx context.Context, delay time.Duration) {
	for ; delay > probeInterval; delay -= probeInterval {
		retry.Sleep(ctx, probeInterval)
		if _, err := retry.Within(ctx, r.timeout, r.source.Now); err != nil || r.checkExists() != nil {
			return
		}
	}
	retry.Sleep(ctx, delay)
}

// checkExists returns an error if the store's data has disappeared since an earlier call. Such a
// store would otherwise look like one in which no job has run yet.
func (r *reader) checkExists() error {
	err := r.source.Absence()
	if r.existed = r.existed || err == nil; !r.existed {
		return nil
	}
	return err
}

func (r *reader) close() {
	if r.source != nil {
		r.snapshots.detach()
		_ = r.source.Close() // the source is read-only, so nothing can be lost
		r.source = nil
	}
}

// request schedules another poll, and returns the current result, which that poll will replace.
func (r *reader) request() *result {
	latest := r.latest.Load()
	select {
	case r.wanted <- struct{}{}:
	default: // already requested
	}
	return latest
}

// view returns the latest View. If the View has expired, it first waits up to Options.Timeout for the
// next poll.
func (r *reader) view(ctx context.Context) *View {
	if latest := r.request(); until(latest.expires) < 0 {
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

	now, err := retry.Within(ctx, r.timeout, r.source.Now)
	if err != nil {
		return View{}, err
	}

	if err := r.checkExists(); err != nil {
		return View{}, err
	}

	audit, err := r.readAudit(ctx)
	if err != nil {
		return View{}, err
	}

	jobs, hosts := map[string]*Job{}, roster.Fleet{}
	r.metrics.Begin()
	err = r.feed.Poll(ctx, r.source, func(e *core.Entry, news []survey.News) {
		now = e.At
		r.add(jobs, hosts, e, news)
	})
	if err == nil { // the file may have appeared or disappeared during the poll
		err = r.checkExists()
	}
	if err != nil {
		return View{}, err
	}

	v := View{Store: r.source.Name(), Prefix: r.o.Prefix, At: now.In(r.o.Zone), Missing: !r.existed,
		fleet: hosts, audit: audit, groups: r.o.Groups, metrics: r.metrics.End()}
	r.snapshots.reset(r.source)
	r.cache.tidy(r.feed.Gone)
	for i := range audit {
		name, _ := v.groups.jobOf(audit[i].Key)
		r.cache.undoMarks(name, &audit[i])
	}
	for name, j := range jobs {
		j.addRecords(r.cache[bucket{job: name}])
		j.addRecords(r.cache[bucket{job: name, refused: true}])
		j.describe(v.At)
	}
	v.Jobs = slices.SortedFunc(maps.Values(jobs), worstFirst)

	return v, nil
}

// readAudit reads the audit log of operator actions, which takes one request.
func (r *reader) readAudit(ctx context.Context) ([]backends.Record, error) {
	if r.o.MetricsOnly {
		return nil, nil
	}
	return survey.Collect(r.source.Records(ctx, backends.Query{Prefix: r.o.Prefix, Outcomes: backends.Acts}, core.Selection{}))
}

// add adds one polled key to the metrics, the cache, jobs and fleet.
func (r *reader) add(jobs map[string]*Job, fleet roster.Fleet, e *core.Entry, news []survey.News) {
	name, grouped := groups(r.o.Groups).jobOf(e.Key)
	verdict, hosts := health.Evaluate(e), roster.Hosts(e)

	r.metrics.Add(name, e, news, verdict.Health.Good(), hosts)
	if r.o.MetricsOnly {
		return
	}

	r.cache.add(name, e.Records)
	addHosts(fleet, e, hosts)
	if !grouped {
		jobs[name] = newJob(e, verdict)
		jobs[name].Hosts = hosts
		return
	}

	if jobs[name] == nil {
		previous := r.membersOf(name)
		jobs[name] = &Job{Key: name, group: group{members: make(members, 0, len(previous)), previous: previous}}
	}
	jobs[name].addToGroup(e, verdict)
}

// membersOf returns the members that a group had in the last poll.
func (r *reader) membersOf(name string) members {
	if latest := r.latest.Load(); latest != nil {
		if i := slices.IndexFunc(latest.Jobs, func(j *Job) bool { return j.Key == name }); i >= 0 {
			return latest.Jobs[i].members
		}
	}
	return nil
}

// firstDepth limits how many records to read on the first poll of a key. The limit shrinks by
// halves as the number of keys grows, so that it rarely changes, because a change makes the
// counters of lockrun metrics jump.
func firstDepth(e *core.Entry, keys int) core.Depth {
	d := survey.Everything(e, keys)
	d.Limit = 1000
	for d.Limit > minPerKey && d.Limit*keys > 2*maxRuns {
		d.Limit /= 2
	}

	return d
}

// WriteMetrics reads the store once and writes the body of /metrics to w. It ignores write errors.
// If it returns a store error, it has written nothing.
func WriteMetrics(ctx context.Context, o Options, w io.Writer) error {
	source, err := o.Open()
	if err != nil {
		return err
	}
	defer source.Close()

	var set metrics.Set
	sel := core.Selection{Prefix: o.Prefix, Queues: true, Roster: roster.Always, History: firstDepth}
	sel.Unresolved = true
	for e, err := range source.Survey(ctx, sel) {
		if err != nil {
			return err
		}

		name, _ := groups(o.Groups).jobOf(e.Key)
		set.Add(name, e, survey.AllNew(e), health.Evaluate(e).Health.Good(), roster.Hosts(e))
	}
	set.Print(w)

	return nil
}
