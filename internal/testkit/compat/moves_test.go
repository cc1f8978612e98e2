package compat

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/testkit/backdate"
	"github.com/lockrun/lockrun/internal/testkit/compat/releases"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
	"github.com/lockrun/lockrun/lease"
)

// payer is a host with its own crontab, which has one daily payment.
type payer struct {
	host
	key       string
	stores    string    // the options that select them, separated by spaces
	variables []string  // that the stores need
	noon      time.Time // the hour in which the test began, in UTC
}

// zone returns a time zone in which it is about noon.
func (p payer) zone() string { return fmt.Sprintf("Etc/GMT%+d", p.noon.Hour()-12) }

// onAnotherHost returns a payer like p that runs h's binary, and has an empty crontab.
func (p payer) onAnotherHost(h host) payer {
	p.host = h
	p.dir = p.t.TempDir()
	return p
}

// payersAfterRun returns a host like old and one like today, whose payment is due at 08:00 and has
// run today.
func payersAfterRun(old, today host, key, stores string, variables ...string) (_, _ payer) {
	p := payer{key: key, stores: stores, variables: variables, noon: time.Now().UTC().Truncate(time.Hour)}
	oldPayer, todaysPayer := p.onAnotherHost(old), p.onAnotherHost(today)

	todaysPayer.apply(8, "true").wants(0)
	oldPayer.apply(8, "true").wants(0)
	oldPayer.pay(8, "").wants(0)
	return oldPayer, todaysPayer
}

func payersOnSQLite(t *testing.T) (_, _ payer) {
	url := sqliteURL(t)
	old, today := hosts(t, releases.Latest(), url)
	today.exits(0, "init")
	return payersAfterRun(old, today, "k", "-b "+url)
}

func (p payer) apply(hour int, command string) result {
	stores := "'" + strings.Join(strings.Fields(p.stores), "' '") + "'"
	return p.tryCrontab(p.zone(), fmt.Sprintf("%s\n0 %d * * * %s # lockrun: --key %s --about pay --attempts 1 %s",
		strings.Join(p.variables, "\n"), hour, command, p.key, stores))
}

// tickAt returns today's tick at the given local hour, in UTC.
func (p payer) tickAt(hour int) time.Time { return p.noon.Add(time.Duration(hour-12) * time.Hour) }

// pay starts the payment for today's tick at the given hour.
func (p payer) pay(hour int, options string) result {
	return p.try(fmt.Sprintf("-k %s --about pay --attempts 1 %s %s", p.key, p.stores, options), "--run-id", p.tickAt(hour).Format(time.RFC3339),
		"--schedule", fmt.Sprintf("CRON_TZ=%s 0 %d * * *", p.zone(), hour), "--", "true")
}

// wantNext checks that the job is healthy, and next starts tomorrow at the given hour.
func (p payer) wantNext(hour int) {
	p.t.Helper()
	p.exits(1, "status --json "+p.stores, p.key).contains(`"health":"ok"`).contains(p.tickAt(hour + 24).Format(`"next_at":"2006-01-02T15:`))
}

// checkOldMove checks that the current build obeys the move and the mark that old stores.
func checkOldMove(old, today payer) {
	old.apply(16, "true").wants(0).contains("skipping the start")
	today.wantNext(16)
	today.pay(16, "").wants(76)

	today.apply(9, "true").wants(0)
	today.pay(9, "").wants(76).contains("the job has moved")
}

// checkMove moves a payment together with its command, and then with a new host. The previous release
// must obey both moves, and the history must keep one run.
func checkMove(old, today payer) {
	today.apply(16, "true --all").wants(0).contains("skipping the start")
	today.wantNext(16)
	today.pay(16, "").wants(76).contains("the job has moved")
	old.pay(16, "").wants(76)

	today.onAnotherHost(today.host).apply(17, "true --all").wants(0).contains("moves that job")
	today.pay(17, "").wants(76)
	if runs := today.exits(0, "history --json --outcome succeeded "+today.stores, today.key).objects(); len(runs) != 1 {
		today.t.Errorf("one run has left the successes %v", runs)
	}

	today.apply(9, "true --all").wants(0)
	old.pay(9, "").wants(76).contains("the job has moved")
}

func TestAMoveOnTwoStores(t *testing.T) {
	t.Parallel()
	first, second := defaultStore("redis", "")(t).url("moves"), sqliteURL(t)
	old, today := hosts(t, releases.Latest(), second)
	today.exits(0, "init")

	oldPayer, todaysPayer := payersAfterRun(old, today, "k", "-b "+first+" -b "+second)
	checkMove(oldPayer, todaysPayer)

	todaysPayer.stores = "-b " + second
	todaysPayer.pay(16, "").wants(76)
}

func TestAMoveAfterThePreviousReleaseHasChangedTheCommand(t *testing.T) {
	t.Parallel()
	old, today := payersOnSQLite(t)

	old.apply(8, "true --all").wants(0)
	checkMove(old, today)
}

func TestThePreviousReleaseKeepsRememberedSchedules(t *testing.T) {
	t.Parallel()

	for name, write := range map[string]func(old payer){
		"run":   func(old payer) { old.pay(8, "--rerun").wants(0) },
		"pause": func(old payer) { old.exits(0, "pause k --for 1ms") },
		"resume": func(old payer) {
			old.exits(0, "pause k")
			old.exits(0, "resume k")
		},
		"prune": func(old payer) { // rewrites a key only if it has something to delete
			old.pay(8, "--rerun").wants(0)
			old.with("LOCKRUN_HISTORY_KEEP=1").exits(0, "prune")
			if records := old.exits(0, "history --json k").objects(); len(records) != 1 {
				old.t.Errorf("prune has left %d records, want 1", len(records))
			}
		},
		"apply": func(old payer) {
			old.apply(7, "true").wants(0)
			old.wantNext(7)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			old, today := payersOnSQLite(t)

			today.apply(9, "true").wants(0)
			write(old)
			today.pay(9, "").wants(76).contains("the job has moved")
		})
	}
}

func TestThePreviousReleaseRespectsASkippedStart(t *testing.T) {
	t.Parallel()
	old, today := payersOnSQLite(t)

	today.apply(16, "true").wants(0).contains("skipping the start")
	old.pay(16, "").wants(76).contains("the job has moved")
	today.wantNext(16)
}

// The skipped start must be over an hour old to be late, so package lease backdates the run and the
// move.
func TestThePreviousReleaseDoesNotCallASkippedStartLate(t *testing.T) {
	t.Parallel()

	for attempts, code := range map[int]int{1: 0, 0: 1} {
		old, today := hosts(t, releases.Latest(), sqliteURL(t))
		today.exits(0, "init")

		p := payer{noon: time.Now().UTC().Truncate(time.Hour)}
		from := core.ZonedSchedule{Schedule: "0 6 * * *", Zone: p.zone()}
		b := core.Of(lease.New(backdate.Store{Store: today.openSQLite(), Behind: time.Since(p.tickAt(6))}, backends.Options{}))
		defer b.Close()

		l, err := b.Acquire(t.Context(), core.Plain(backends.Request{Key: "k", Owner: backends.NewOwner(), TTL: time.Hour, Slots: 1,
			RunID: p.tickAt(6).Format(time.RFC3339), Schedule: from.Schedule, Zone: from.Zone}))
		testutil.Check(t, err)
		testutil.Check(t, l.Release(t.Context(), backends.End{Outcome: backends.Succeeded}))
		testutil.Check(t, b.Expect(t.Context(), []core.InstalledJob{{Key: "k", Schedule: "0 9 * * *", Zone: from.Zone,
			Attempts: attempts, Changed: true, MayMove: true, Previous: []core.ZonedSchedule{from}}}))

		old.exits(code, "check")
		today.exits(code, "check")
	}
}

// The refused tick must be later than the move, so package lease backdates the move.
func TestTheHolderThatAnEarlierReleaseRefusedIsNamed(t *testing.T) {
	t.Parallel()

	for _, r := range releases.Since("1.11.0") {
		url := sqliteURL(t)
		old, today := hosts(t, r, url)
		today.exits(0, "init")

		p := payer{key: "k", stores: "-b " + url, noon: time.Now().UTC().Truncate(time.Hour)}.onAnotherHost(old)
		b := core.Of(lease.New(backdate.Store{Store: today.openSQLite(), Behind: time.Since(p.tickAt(5))}, backends.Options{}))
		defer b.Close()
		testutil.Check(t, b.Expect(t.Context(), []core.InstalledJob{{Key: "k", Schedule: "0 6 * * *", Zone: p.zone(), Attempts: 1,
			Changed: true, MayMove: true, Previous: []core.ZonedSchedule{{Schedule: "0 9 * * *", Zone: p.zone()}}}}))

		p.pay(6, "").wants(0)
		p.pay(9, "--holder left-behind-1").wants(76)
		today.exits(0, "check").contains("left-behind-1")
	}
}
