package storeset_test

import (
	"errors"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/memory"
	"github.com/lockrun/lockrun/internal/client/holder"
	"github.com/lockrun/lockrun/internal/client/storeset"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/schedule"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
	"github.com/lockrun/lockrun/lease"
)

// crontabs plays the crontabs of several hosts for the key "k", with a fake clock. Times are in
// UTC, and are written as "DAY HH:MM". Day 1 is Monday, 1 March 2027, and day 32 is 1 April.
type crontabs struct {
	*testing.T
	now   time.Time
	raw   backends.Store // the main store
	set   *storeset.Set
	lines map[string][]string // by host; a line is a schedule, and optionally ";" and a description

	attempts int
	outcome  backends.Outcome
	forced   bool

	starts   []string // each as "DAY HH:MM HOST"
	refusals []*core.TwinError
}

var day0 = time.Date(2027, time.February, 28, 0, 0, 0, 0, time.UTC)

func newCrontabs(t *testing.T, stores int) *crontabs {
	c := &crontabs{T: t, now: day0.Add(24*time.Hour - time.Second), set: storeset.New(), lines: map[string][]string{}, attempts: 1, outcome: backends.Succeeded}
	for i := range stores {
		raw := memory.New(func() time.Time { return c.now })
		if c.set.Add(storeset.Opened(storeset.Backend, core.Of(lease.New(raw, backends.Options{})))); i == 0 {
			c.raw = raw
		}
	}
	return c
}

func (c *crontabs) main() core.Backend { return c.open(c.set.Main()) }

func (c *crontabs) time(text string) time.Time {
	day, clock, _ := strings.Cut(text, " ")
	days, err := time.ParseDuration(day + "h")
	testutil.Check(c.T, err)
	minutes, err := time.ParseDuration(strings.Replace(clock, ":", "h", 1) + "m")
	testutil.Check(c.T, err)

	return day0.Add(24*days + minutes)
}

func scheduleOf(line string) core.ZonedSchedule {
	expr, _, _ := strings.Cut(line, ";")
	return core.ZonedSchedule{Schedule: expr, Zone: schedule.Recorded(expr, "UTC").Zone()}
}

func aboutOf(line string) string { return "pay" + strings.TrimPrefix(line, scheduleOf(line).Schedule) }

// job describes the change of a host's lines as crontab --apply does.
func (c *crontabs) job(host string, lines ...string) core.InstalledJob {
	s, old := scheduleOf(lines[0]), c.lines[host]
	job := core.InstalledJob{Key: "k", About: aboutOf(lines[0]), Schedule: s.Schedule, Zone: s.Zone, Attempts: c.attempts,
		Shared: len(lines) > 1, MayMove: len(old) <= 1 && len(lines) == 1 && !c.forced}

	for _, line := range old {
		job.Previous = append(job.Previous, scheduleOf(line))
		job.Changed = job.Changed || scheduleOf(line) != s
	}
	return job
}

// remove takes the key's lines out of each host's crontab, of which the store learns nothing.
func (c *crontabs) remove(hosts string) *crontabs {
	maps.DeleteFunc(c.lines, func(host string, _ []string) bool { return strings.Contains(hosts, host) })
	return c
}

// apply installs the lines on each host, whose names are single letters.
func (c *crontabs) apply(hosts string, lines ...string) *crontabs {
	for host := range strings.SplitSeq(hosts, "") {
		testutil.Check(c.T, c.main().Expect(c.Context(), []core.InstalledJob{c.job(host, lines...)}))
		c.lines[host] = lines
	}
	return c
}

// until lets each host start its ticks up to the given time.
func (c *crontabs) until(text string) *crontabs {
	for end := c.time(text); ; {
		next := end.Add(time.Second)
		for _, line := range slices.Concat(slices.Collect(maps.Values(c.lines))...) {
			if tick := scheduleOf(line).Cron().After(c.now); tick.Before(next) {
				next = tick
			}
		}
		if next.After(end) {
			c.now = schedule.Latest(c.now, end)
			return c
		}

		c.now = next
		for _, host := range slices.Sorted(maps.Keys(c.lines)) {
			for _, line := range c.lines[host] {
				if scheduleOf(line).Cron().Has(next) {
					_ = c.run(c.request(host, line, next)) // run records the result
				}
			}
		}
	}
}

// whileOff is like until, but the hosts start nothing.
func (c *crontabs) whileOff(hosts, text string) *crontabs {
	all := maps.Clone(c.lines)
	c.remove(hosts).until(text).lines = all
	return c
}

func (c *crontabs) request(host, line string, tick time.Time) backends.Request {
	s := scheduleOf(line)
	return backends.Request{Key: "k", Owner: backends.NewOwner(), Holder: host, TTL: 12 * time.Hour, Slots: 1, About: aboutOf(line),
		Schedule: s.Schedule, Zone: s.Zone, RunID: schedule.RunID(tick), Attempts: c.attempts}
}

// run runs the job if all stores grant r, and otherwise returns the refusal.
func (c *crontabs) run(r backends.Request) error {
	var stores []core.Backend
	for _, m := range c.set.Members {
		stores = append(stores, c.open(m))
	}

	c.now = c.now.Add(time.Second)
	l, err := holder.Combine(stores...).Acquire(c.Context(), core.Plain(r))
	if twin, isTwin := errors.AsType[*core.TwinError](err); isTwin {
		c.refusals = append(c.refusals, twin)
	}
	if backends.IsRefusal(err) {
		c.set.CloseTwin(c.Context(), r, err)
		return err
	}

	testutil.Check(c.T, err)
	testutil.Check(c.T, l.Release(c.Context(), backends.End{Outcome: c.outcome, Tries: 1}))
	c.starts = append(c.starts, c.describe(c.now)+" "+r.Holder)
	return nil
}

func (c *crontabs) describe(t time.Time) string {
	return strconv.Itoa(int(t.Sub(day0).Hours()/24)) + t.UTC().Format(" 15:04")
}

// wantStarts checks the starts since its last call, which want separates with commas.
func (c *crontabs) wantStarts(want string) *crontabs {
	c.Helper()
	if got := strings.Join(c.starts, ", "); got != want {
		c.Errorf("the job started at %q, want %q", got, want)
	}
	c.starts = nil
	return c
}

func (c *crontabs) entry() *core.Entry {
	for e, err := range (storeset.Report{Set: c.set}).Survey(c.Context(), core.Selection{Keys: []string{"k"}}) {
		testutil.Check(c.T, err)
		return e
	}
	return nil
}

func (c *crontabs) document() backends.Item {
	items, _, err := c.raw.Load(c.Context(), "k/k")
	testutil.Check(c.T, err)
	return items[0]
}

func (c *crontabs) open(m *storeset.Member) core.Backend {
	b, err := m.Open()
	testutil.Check(c.T, err)
	return b
}
