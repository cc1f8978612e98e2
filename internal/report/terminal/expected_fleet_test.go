package terminal

import (
	"bufio"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/memory"
	"github.com/lockrun/lockrun/internal/client/storeset"
	"github.com/lockrun/lockrun/internal/client/survey"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/core/health"
	"github.com/lockrun/lockrun/internal/report/metrics"
	"github.com/lockrun/lockrun/internal/schedule"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
	"github.com/lockrun/lockrun/lease"
)

// fleet plays the hosts of the job "k" on a store with a fake clock. Times are in UTC, and are
// written as "DAY HH:MM" for a day of March 2027, which begins on a Monday.
type fleet struct {
	*testing.T
	now    time.Time
	raw    backends.Store
	store  core.Backend
	others []core.Backend // further stores that the reports read

	// oldRunners makes runs leave the expectations as they were, as the previous release does.
	oldRunners bool
}

// onBothReleases runs a scenario once for each value of fleet.oldRunners.
func onBothReleases(t *testing.T, name string, scenario func(*fleet)) {
	t.Run(name, func(t *testing.T) { scenario(newFleet(t)) })
	t.Run(name+", run by the previous release", func(t *testing.T) {
		f := newFleet(t)
		f.oldRunners = true
		scenario(f)
	})
}

func newFleet(t *testing.T) *fleet {
	f := &fleet{T: t}
	f.at("1 00:00")
	f.raw = memory.New(func() time.Time { return f.now })
	f.store = core.Of(lease.New(f.raw, backends.Options{}))
	return f
}

func (f *fleet) time(text string) time.Time {
	at, err := time.Parse("2006-01-2 15:04", "2027-03-"+text)
	testutil.Check(f.T, err)
	return at
}

// at advances the clock to ten seconds after the given minute.
func (f *fleet) at(text string) *fleet {
	f.Helper()
	next := f.time(text).Add(10 * time.Second)
	if next.Before(f.now.Truncate(time.Minute)) {
		f.Fatalf("%s is in the past", text)
	}

	f.now = schedule.Latest(f.now, next)
	return f
}

func zoneOf(expr string) string { return schedule.Recorded(expr, "UTC").Zone() }

func installed(expr string) core.InstalledJob {
	return core.InstalledJob{Key: "k", Schedule: expr, Zone: zoneOf(expr)}
}

func (f *fleet) document() backends.Item {
	items, _, err := f.raw.Load(f.Context(), "k/k")
	testutil.Check(f.T, err)
	return items[0]
}

// tell reports whether the store was written.
func (f *fleet) tell(job core.InstalledJob) bool {
	before := f.document().Version
	testutil.Check(f.T, f.store.Expect(f.Context(), []core.InstalledJob{job}))
	return f.document().Version != before
}

// apply is a host whose line is new or unchanged.
func (f *fleet) apply(expr string) bool { return f.tell(installed(expr)) }

// change is a host whose line had another schedule.
func (f *fleet) change(expr string) bool {
	job := installed(expr)
	job.Changed = true
	return f.tell(job)
}

// run runs the given tick now. Without expr, it is a run without a schedule.
func (f *fleet) run(expr, tick string, outcome backends.Outcome) {
	f.Helper()
	if f.oldRunners {
		defer f.hideExpectations()()
	}

	l, err := f.store.Acquire(f.Context(), f.request(expr, tick))
	testutil.Check(f.T, err)

	f.now = f.now.Add(time.Second)
	testutil.Check(f.T, l.Release(f.Context(), backends.End{Outcome: outcome, Tries: 1, ExitCode: new(0)}))
}

func (f *fleet) request(expr, tick string) core.Request {
	r := backends.Request{Key: "k", Owner: backends.NewOwner(), Holder: "host", TTL: 48 * time.Hour, Slots: 1}
	if expr != "" {
		r.Schedule, r.Zone, r.RunID = expr, zoneOf(expr), utc(f.time(tick))
	}
	return core.Plain(r)
}

// hideExpectations gives the field a name that this release does not know, until restore is called.
func (f *fleet) hideExpectations() (restore func()) {
	rename := func(from, to string) {
		if it := f.document(); strings.Contains(string(it.Data), from) {
			_, _, err := f.raw.Swap(f.Context(), it.Name, it.Version, []byte(strings.Replace(string(it.Data), from, to, 1)))
			testutil.Check(f.T, err)
		}
	}

	rename(`"expected":`, `"hidden":`)
	return func() { rename(`"hidden":`, `"expected":`) }
}

// ran runs each tick successfully and on time.
func (f *fleet) ran(expr string, ticks ...string) {
	f.Helper()
	for _, tick := range ticks {
		f.at(tick).run(expr, tick, backends.Succeeded)
	}
}

// ranDaily is ran for the days from first to last.
func (f *fleet) ranDaily(expr, clock string, first, last int) {
	f.Helper()
	for day := first; day <= last; day++ {
		f.ran(expr, fmt.Sprint(day, " ", clock))
	}
}

func (f *fleet) source() storeset.Report {
	set := storeset.New(storeset.Opened(storeset.Backend, f.store))
	for _, other := range f.others {
		set.Add(storeset.Opened(storeset.Backend, other))
	}
	return storeset.Report{Set: set}
}

func (f *fleet) entry() *core.Entry {
	entries, err := survey.Collect(f.source().Survey(f.Context(), core.Selection{Keys: []string{"k"}}))
	testutil.Check(f.T, err)
	return entries[0]
}

func (f *fleet) check(cfg config.Config) (CheckResult, string) {
	var out strings.Builder
	p := &Page{Writer: bufio.NewWriter(&out)}

	found, err := Check(f.Context(), f.source(), &cfg, p)
	testutil.Check(f.T, err)
	testutil.Check(f.T, p.Flush())
	return found, strings.Join(strings.Fields(out.String()), " ")
}

// want checks that check, status, history and the metrics agree on the job's health and its ranges
// of missed ticks, which are given oldest first as "FIRST×COUNT".
func (f *fleet) want(want health.Health, missed ...string) *fleet {
	f.Helper()
	e := f.entry()

	found, report := f.check(config.Config{})
	if got := health.Evaluate(e).Health; got != want || found.Jobs != 1 || (found.Troubled == 0) != want.Good() {
		f.Fatalf("at %s the job is %s, want %s; check found %+v: %s", utc(f.now), got, want, found, report)
	}

	records, err := survey.Collect(f.source().Records(f.Context(), backends.Query{Outcomes: []backends.Outcome{backends.Missed}}, core.Selection{}))
	testutil.Check(f.T, err)

	var gaps []string
	ticks := 0
	for _, r := range slices.Backward(records) {
		gaps, ticks = append(gaps, fmt.Sprintf("%s×%d", r.StartedAt.Format("2 15:04"), r.Ticks)), ticks+r.Ticks
	}
	if !slices.Equal(gaps, missed) {
		f.Fatalf("at %s the history has the missed ticks %q, want %q", utc(f.now), gaps, missed)
	}

	var set metrics.Set
	var text strings.Builder
	set.Add("k", e, nil, want.Good(), nil)
	set.End().Print(&text)
	if got := regexp.MustCompile(`lockrun_missed_ticks\{key="k"\} (\d+)`).FindStringSubmatch(text.String()); got == nil || got[1] != fmt.Sprint(ticks) {
		f.Fatalf("at %s the metric is %q, want %d", utc(f.now), got, ticks)
	}
	return f
}

func (f *fleet) wantNext(tick string) {
	f.Helper()
	if got := health.Evaluate(f.entry()).Next; !got.Equal(f.time(tick)) {
		f.Errorf("the next tick is %s, want %s", got, tick)
	}
}

// wantAdvice checks that the report of check has text, and no retry unless text is one.
func (f *fleet) wantAdvice(text string) {
	f.Helper()
	_, report := f.check(config.Config{})
	if !strings.Contains(report, text) || strings.Contains(report, "lockrun retry") != strings.Contains(text, "lockrun retry") {
		f.Errorf("check printed %q, want %q", report, text)
	}
}

func (f *fleet) wantWrite(written, want bool) {
	f.Helper()
	if written != want {
		f.Errorf("at %s the store was written: %t, want %t", utc(f.now), written, want)
	}
}
