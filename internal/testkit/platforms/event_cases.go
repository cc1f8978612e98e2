package main

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"
)

// The event cases check that a single ordinary fault never loses a run that plain cron would have
// completed. Each case has its own fleet.

const (
	jobTime    = 2 * time.Minute
	outageTime = 5 * time.Minute

	// beforeTick is how long before the tick a store event begins.
	beforeTick = 10 * time.Second

	// midJob is how long after the job's start a mid-job event begins. With the default TTL,
	// lockrun would stop the job before it finished the remaining work. Even a one-minute event
	// outlasts the job.
	midJob = 65 * time.Second

	// settleTime is how long after the tick all cron jobs must have exited. It allows for a
	// takeover, which takes the recipe's TTL plus jobTime.
	settleTime = 16 * time.Minute
)

// event is a fault of either the store or the hosts that run the jobs.
type event struct {
	name    string
	ofStore func(*fleet)
	ofHost  func(*host)
}

var events = []event{
	{name: "the store is down for five minutes", ofStore: storeIsAway},
	{name: "the store rejects writes for five minutes", ofStore: storeIsFull},
	{name: "the store flaps for five minutes", ofStore: storeComesAndGoes},
	{name: "the hosts receive a new password a minute late", ofStore: passwordChanges},
	{name: "the job's host shuts down", ofHost: (*host).shutDown},
	{name: "the job's host dies", ofHost: (*host).crash},
}

type moment string

const (
	atTheTick moment = "at the tick"
	inMidJob  moment = "mid-job"
)

var moments = []moment{atTheTick, inMidJob}

type eventStore struct {
	name  string
	start func(*trial) *server
}

var eventStores = []eventStore{{"PostgreSQL", startOwnPostgres}, {"Redis", startOwnRedis}}

func storeIsAway(f *fleet) {
	f.server.stop()
	time.Sleep(outageTime)
	f.server.start()
}

func storeIsFull(f *fleet) {
	f.server.refuseWrites()
	time.Sleep(outageTime)
	f.server.acceptWrites()
}

func storeComesAndGoes(f *fleet) {
	for _, seconds := range [][2]time.Duration{{20, 1}, {75, 2}, {10, 1}, {75, 5}, {5, 2}, {40, 10}, {50, 0}} {
		down, up := seconds[0]*time.Second, seconds[1]*time.Second

		f.server.stop()
		time.Sleep(down)
		f.server.start()
		time.Sleep(up)
	}
}

func passwordChanges(f *fleet) {
	const password = "second"

	f.server.setPassword(password)
	time.Sleep(time.Minute)

	for _, h := range f.hosts {
		write(h.liveFile(passwordFile), password)
	}
}

func eventCases() (cases []testCase) {
	for _, e := range events {
		for _, when := range moments {
			for _, store := range eventStores {
				name := eventCaseName(e, when, store)
				cases = append(cases, testCase{name, func(t *trial) {
					results.Store(name, "FAILED")
					results.Store(name, runEvent(t, e, when, store))
				}})
			}
		}
	}
	return cases
}

func eventCaseName(e event, when moment, store eventStore) string {
	return fmt.Sprintf("%s: %s, %s", store.name, e.name, when)
}

// results maps each case's name to its cell in eventTable.
var results sync.Map

// eventTable returns a Markdown table that shows, for each case, the minutes from the tick to the
// last start of a job, and the number of mails from all hosts.
func eventTable() string {
	table := "| event | when | PostgreSQL | Redis |\n|---|---|---|---|\n"

	for _, e := range events {
		for _, when := range moments {
			table += fmt.Sprintf("| %s | %s |", e.name, when)
			for _, store := range eventStores {
				cell, _ := results.LoadOrStore(eventCaseName(e, when, store), "not run")
				table += fmt.Sprintf(" %s |", cell)
			}
			table += "\n"
		}
	}
	return table
}

// runEvent subjects a new fleet to e, checks the outcome of its jobs, and returns the case's cell
// for eventTable.
func runEvent(t *trial, e event, when moment, store eventStore) string {
	f := startFleet(t, store.start(t))

	work := &work{tick: f.tick}
	t.logs = append(t.logs, work.describe)
	go work.oversee(t.started)

	if e.ofStore != nil {
		f.hitStore(e.ofStore, when, work)
	} else {
		f.hitHosts(e.ofHost, when, work)
	}

	f.awaitQuiet()
	if e.ofStore != nil {
		wantBothOnce(f, work)
	} else {
		wantOnlyTheReportAgain(f, work)
	}

	starts := work.all()
	late := starts[len(starts)-1].at.Sub(f.tick).Round(time.Minute)
	return fmt.Sprintf("%d min, %s", int(late.Minutes()), mails(strings.Count(f.mail(), endOfMail)))
}

func mails(n int) string {
	if n == 1 {
		return "1 mail"
	}
	return fmt.Sprintf("%d mails", n)
}

func (f *fleet) hitStore(hit func(*fleet), when moment, w *work) {
	if when == atTheTick {
		time.Sleep(time.Until(f.tick.Add(-beforeTick)))
	} else {
		w.awaitBoth()
		time.Sleep(time.Until(w.all()[0].at.Add(midJob)))
	}

	hit(f)
}

// hitHosts applies hit to the hosts that run the report and the payment, which may be the same
// host. For atTheTick, it does so as soon as both jobs have started.
func (f *fleet) hitHosts(hit func(*host), when moment, w *work) {
	w.awaitBoth()
	if when == inMidJob {
		time.Sleep(time.Until(w.all()[0].at.Add(midJob)))
	}

	busy := []string{w.startsOf(report)[0].Host, w.startsOf(payment)[0].Host}

	var hitting sync.WaitGroup
	for _, h := range f.hosts {
		if slices.Contains(busy, h.name) {
			f.off[h] = true
			hitting.Go(func() { hit(h) })
		}
	}
	hitting.Wait()
}

// awaitQuiet waits until every cron job has exited and cron has sent its mail. No job can start
// after that.
func (f *fleet) awaitQuiet() {
	for _, h := range f.hostsThatAreOn() {
		for read("/proc/"+h.pid+"/task/"+h.pid+"/children") != "" { // cron has one child per running job
			if time.Since(f.tick) > settleTime {
				fail("%s after the tick, a cron job is still running on %s", settleTime, h.name)
			}
			time.Sleep(5 * time.Second)
		}
	}
}

func wantBothOnce(f *fleet, w *work) {
	w.want(report, finished)
	w.want(payment, finished)

	f.wantSuccesses(2)
	f.wantMails("is starting again", 0)
	f.wantMails("may be half done", 0)
}

func wantOnlyTheReportAgain(f *fleet, w *work) {
	w.want(report, interrupted, finished)
	w.want(payment, interrupted)

	f.wantSuccesses(1)
	f.wantMails("is starting again", 1)
	f.wantMails("may be half done", 1)
	f.wantMails("nothing ran", 0)
}

func (f *fleet) wantSuccesses(want int) {
	history := f.hostsThatAreOn()[0].sh("lockrun history -b prod --json --outcome succeeded").must()
	if got := strings.Count(history, `"run_id":"`+f.tick.UTC().Format(time.RFC3339)); got != want {
		fail("the history of the tick has %d successes, want %d", got, want)
	}
}

func (f *fleet) wantMails(words string, want int) {
	if got := strings.Count(f.mail(), words); got != want {
		fail("cron's mails contain %q %d times, want %d", words, got, want)
	}
}
