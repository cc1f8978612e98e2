package web

import (
	"context"
	"iter"
	"math"
	"math/rand"
	"slices"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/core/snapshot"
	"github.com/lockrun/lockrun/internal/schedule"
)

// shop is a fake survey.Source with a week of an online shop's jobs, realistic enough for reviewing
// the page's design.
type shop struct {
	r      *rand.Rand
	now    time.Time
	all    []backends.Record
	byKey  map[string][]backends.Record
	states []backends.State
	ticks  map[string][]core.Stretch
}

const shopStore = "redis://leases.internal:6379/2"

func (s *shop) Name() string                           { return shopStore }
func (s *shop) Close() error                           { return nil }
func (s *shop) Now(context.Context) (time.Time, error) { return s.now, nil }

func (s *shop) SnapshotTokens(context.Context, string) ([]int64, error) { return nil, nil }

func (s *shop) Snapshot(context.Context, string, int64) (*snapshot.Snapshot, error) { return nil, nil }

func (s *shop) Records(context.Context, backends.Query, core.Selection) iter.Seq2[backends.Record, error] {
	return func(func(backends.Record, error) bool) {} // the page uses Records only for the audit log
}

func (s *shop) Absence() error { return nil }

func (s *shop) Survey(context.Context, core.Selection) iter.Seq2[*core.Entry, error] {
	return func(yield func(*core.Entry, error) bool) {
		for key, records := range s.byKey {
			e := &core.Entry{Key: key, Known: true, At: s.now, Records: records, Ticks: s.ticks[key], Store: shopStore}
			e.Roster = s.roster(records[0])
			e.States = slices.DeleteFunc(slices.Clone(s.states), func(x backends.State) bool { return x.Key != key })
			e.Recent = backends.Query{Outcomes: backends.Runs, Limit: 14}.Select(slices.Clone(records))

			if !yield(e, nil) {
				return
			}
		}
	}
}

// roster reports every host as active, although the records omit most of their requests.
func (s *shop) roster(last backends.Record) *core.Roster {
	if last.Schedule == "" {
		return nil
	}

	r := &core.Roster{Schedule: last.Schedule, Zone: last.Zone}
	for _, h := range hosts {
		r.Hosts = append(r.Hosts, core.Attendance{Holder: h, Member: true, Asked: s.now, Ticks: []time.Time{s.now}})
	}
	return r
}

var hosts = []string{"web-1", "web-2", "worker-1", "worker-2", "jobs-7d9f4-x2klp"}

// newShop returns a shop in which three jobs need attention at the time now.
func newShop(now time.Time) *shop {
	s := &shop{r: rand.New(rand.NewSource(7)), now: now}
	s.addHealthyJobs()
	s.addProblemJobs()
	s.schedule()
	s.ticks = map[string][]core.Stretch{"cart-cleanup": {
		{Fate: core.TickMissed, Schedule: "20 * * * *", Zone: "UTC", First: s.at(0, 2, 20), Last: s.at(0, 5, 20), Ticks: 4}}}
	s.hold("settlement", "worker-2", 14*time.Minute, 0, 0)
	s.hold("search-index", hosts[4], 2*time.Hour-time.Minute, 0, 1)
	for i, since := range []time.Duration{23, 11, 4} {
		s.hold("product-images", hosts[i], since*time.Minute, i, 0)
	}
	s.states = append(s.states, backends.State{Key: "price-import", State: backends.Paused, Holder: "maria", Reason: "supplier moves to a new API",
		AcquiredAt: new(s.at(0, 6, 52)), ExpiresAt: new(s.at(0, 10, 0))})
	s.sort()
	return s
}

// schedule gives most jobs a schedule, and sets the run ids of their runs to their ticks.
func (s *shop) schedule() {
	schedules := map[string]string{
		"backup": "0 3 * * *", "supplier-invoices": "0 6 * * *", "daily-report": "30 5 * * *", "mail-digest": "0 7 * * *",
		"tax-export": "15 1 * * *", "settlement": "@hourly", "cart-cleanup": "20 * * * *", "search-index": "15 */2 * * *",
		"order-reconcile": "*/5 * * * *", "price-import": "*/30 * * * *",
	}

	about := map[string]string{"backup": "Dumps the database to S3", "supplier-invoices": "Fetches and books the invoices of all suppliers"}

	for key, expr := range schedules {
		cron, _ := schedule.ParseIn(expr, "UTC")
		for i := range s.all {
			if r := &s.all[i]; r.Key == key {
				r.About = about[key]
				r.Schedule, r.Zone, r.RunID = expr, "UTC", cron.Before(r.StartedAt).Format(time.RFC3339)
			}
		}
	}
}

// sort orders records and states as a store does.
func (s *shop) sort() {
	slices.SortStableFunc(s.all, func(a, b backends.Record) int { return b.EndedAt.Compare(a.EndedAt) })
	s.byKey = map[string][]backends.Record{}
	for _, r := range s.all {
		s.byKey[r.Key] = append(s.byKey[r.Key], r)
	}
	for key := range s.byKey {
		if !slices.ContainsFunc(s.states, func(x backends.State) bool { return x.Key == key }) {
			s.states = append(s.states, backends.State{Key: key, State: backends.Free})
		}
	}
	slices.SortStableFunc(s.states, func(a, b backends.State) int { return strings.Compare(a.Key, b.Key) })
}

func (s *shop) hold(key, host string, since time.Duration, slot, waiters int) {
	s.states = append(s.states, backends.State{Key: key, State: backends.Held, Holder: host, Host: host, PID: 4711, Token: s.now.UnixMicro(), Slot: &slot, Stoppable: true,
		AcquiredAt: new(s.now.Add(-since)), RenewedAt: &s.now, ExpiresAt: new(s.now.Add(time.Minute)), ExpiresIn: new(time.Minute), Waiters: &waiters,
		Queue: slices.Repeat([]backends.Queued{{Holder: "web-2", Since: s.now.Add(-10 * time.Minute)}}, waiters)})
}

// at returns a time of day, where day is 0 for today and negative for earlier days.
func (s *shop) at(day, hour, minute int) time.Time {
	return s.now.Truncate(24 * time.Hour).Add(time.Duration(24*day+hour)*time.Hour + time.Duration(minute)*time.Minute)
}

func (s *shop) run(key, host string, at time.Time, took time.Duration, outcome backends.Outcome) *backends.Record {
	at = at.Add(time.Duration(s.r.Intn(900000)) * time.Microsecond)
	r := backends.Record{Key: key, Holder: host, Host: host, PID: 2000 + s.r.Intn(30000), Outcome: outcome, StartedAt: at, EndedAt: at.Add(took),
		Backend: shopStore}
	if !outcome.Refusal() {
		r.Attempt, r.Token, r.Slot, r.Duration, r.ExitCode = 1, at.UnixMicro(), new(0), &took, new(0)
	}
	s.all = append(s.all, r)
	return &s.all[len(s.all)-1]
}

// every adds a week of runs at intervals of step, omitting the times in except. skips is the
// probability that another host records a skip for the same time.
func (s *shop) every(key string, step, offset, took time.Duration, skips float64, except ...time.Time) {
	for t := s.now.Add(-7 * 24 * time.Hour).Truncate(step).Add(offset); t.Before(s.now); t = t.Add(step) {
		h, d := s.r.Intn(len(hosts)), time.Duration(float64(took)*math.Exp(s.r.NormFloat64()*.16))
		if t.Add(d).After(s.now) || slices.ContainsFunc(except, t.Equal) {
			continue
		}
		if t.After(s.at(-1, 23, 39)) && t.Before(s.at(-1, 23, 47)) && step < 20*time.Minute {
			s.run(key, hosts[h], t, 0, backends.Unavailable).Reason = "cannot take the lease on " + shopStore + ": no answer within 5s"
			continue
		}
		s.run(key, hosts[h], t, d, backends.Succeeded)
		if s.r.Float64() < skips {
			s.run(key, hosts[(h+1)%5], t.Add(time.Second), 0, backends.Skipped).Reason = "held by " + hosts[h]
		}
	}
}

func (s *shop) addHealthyJobs() {
	const day = 24 * time.Hour
	s.every("daily-report", day, 5*time.Hour+30*time.Minute, 18*time.Minute, .9)
	s.every("cart-cleanup", time.Hour, 20*time.Minute, 8*time.Second, .4, s.at(0, 2, 20), s.at(0, 3, 20), s.at(0, 4, 20), s.at(0, 5, 20))
	s.every("mail-digest", day, 7*time.Hour, 6*time.Minute, .9)
	s.every("invoice-pdf", 20*time.Minute, 3*time.Minute, 130*time.Second, .2)
	s.every("coupon-grant", 10*time.Minute, 2*time.Minute, 85*time.Second, .3)
	for slot := range 4 {
		for t := s.now.Add(-7 * day).Add(time.Duration(slot*11) * time.Minute); ; {
			d := time.Duration(12+s.r.Intn(30)) * time.Minute
			if t.Add(d).After(s.now.Add(-23 * time.Minute)) {
				break
			}
			s.run("product-images", hosts[s.r.Intn(5)], t, d, backends.Succeeded).Slot = new(slot)
			t = t.Add(d + time.Duration(2+s.r.Intn(25))*time.Minute)
		}
	}
}

func (s *shop) addProblemJobs() {
	const day = 24 * time.Hour
	s.every("supplier-invoices", day, 6*time.Hour, 34*time.Minute, .9, s.at(0, 6, 0))
	for i, m := range []int{0, 45} {
		f := s.run("supplier-invoices", []string{"worker-1", "web-1"}[i], s.at(0, 6, m), time.Duration(14+i*3)*time.Minute, backends.Failed)
		f.ExitCode, f.Attempt = new(2), i+1
		f.Output = "06:57:07 1,310 of 2,204 invoices fetched\n06:58:52 1,388 of 2,204 invoices fetched\nWARN  supplier 88121: answer 503, asking again in 30s\n" +
			"WARN  supplier 88121: answer 503, asking again in 60s\nERROR supplier 88121: no invoice list after 5 tries\nsupplier-invoices: gave up, nothing was booked\n"
	}
	s.every("backup", day, 3*time.Hour, 52*time.Minute, .9, s.at(0, 3, 0))
	s.every("search-index", 2*time.Hour, 15*time.Minute, 24*time.Minute, .2, s.at(0, 6, 15), s.at(0, 8, 15))
	s.every("settlement", time.Hour, 0, 11*time.Minute, .5, s.at(0, 2, 0), s.at(0, 8, 0))
	l := s.run("settlement", "worker-1", s.at(0, 2, 0), 7*time.Minute+20*time.Second, backends.Lost)
	l.ExitCode, l.Reason = new(143), "not renewed in time: cannot renew the lease on "+shopStore+": no answer within 5s"
	s.run("settlement", "web-2", s.at(0, 2, 9), 12*time.Minute, backends.Succeeded).Attempt = 2
	s.every("order-reconcile", 5*time.Minute, 0, 41*time.Second, .35, s.at(-1, 14, 20), s.at(-1, 14, 25))
	s.run("order-reconcile", "worker-2", s.at(-1, 14, 20), 6*time.Minute, backends.Crashed).Duration = nil
	s.every("exchange-rates", 15*time.Minute, time.Minute, 3*time.Second, .2, s.at(-1, 17, 16), s.at(-1, 17, 31))
	for _, m := range []int{16, 31} {
		f := s.run("exchange-rates", "web-1", s.at(-1, 17, m), 2*time.Second, backends.Failed)
		f.ExitCode, f.Output = new(1), "curl: (22) The requested URL returned error: 502"
	}
	s.every("tax-export", day, 75*time.Minute, 9*time.Minute, .9, s.at(0, 1, 15))
	s.run("tax-export", "worker-1", s.at(0, 1, 15), 30*time.Minute, backends.TimedOut).ExitCode = new(143)
	s.run("tax-export", "worker-2", s.at(0, 1, 46), 8*time.Minute, backends.Succeeded).Attempt = 2
	s.every("price-import", 30*time.Minute, 0, 4*time.Minute, .3, s.at(0, 7, 0), s.at(0, 7, 30), s.at(0, 8, 0))
	for _, m := range []int{0, 30, 60} {
		s.run("price-import", "web-2", s.at(0, 7, m), 0, backends.Skipped).Reason = "paused by maria until 10:00: supplier moves to a new API"
	}
}
