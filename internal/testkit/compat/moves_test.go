package compat

import (
	"fmt"
	"testing"
	"time"

	"github.com/lockrun/lockrun/internal/testkit/compat/releases"
)

// payer is a host with its own crontab, which has the daily payment k.
type payer struct {
	host
	url  string
	noon time.Time // the hour in which the test began, in UTC
}

// zone returns a time zone in which it is about noon.
func (p payer) zone() string { return fmt.Sprintf("Etc/GMT%+d", p.noon.Hour()-12) }

// payersAfterRun returns two hosts whose payment is due at 08:00, and has run today.
func payersAfterRun(t *testing.T) (old, today payer) {
	url, noon := sqliteURL(t), time.Now().UTC().Truncate(time.Hour)
	oldHost, todaysHost := hosts(t, releases.Latest(), url)
	oldHost.dir = t.TempDir()
	old, today = payer{oldHost, url, noon}, payer{todaysHost, url, noon}

	today.exits(0, "init")
	today.applyHour(8).wants(0)
	old.applyHour(8).wants(0)
	old.pay(8, "").wants(0)
	return old, today
}

func (p payer) applyHour(hour int) result {
	return p.tryCrontab(p.zone(), fmt.Sprintf("0 %d * * * true # lockrun: --key k --attempts 1 -b %s", hour, p.url))
}

// tickAt returns today's tick at the given local hour, in UTC.
func (p payer) tickAt(hour int) time.Time { return p.noon.Add(time.Duration(hour-12) * time.Hour) }

// pay starts the payment for today's tick at the given hour.
func (p payer) pay(hour int, options string) result {
	return p.try("-k k --attempts 1 "+options, "--run-id", p.tickAt(hour).Format(time.RFC3339),
		"--schedule", fmt.Sprintf("CRON_TZ=%s 0 %d * * *", p.zone(), hour), "--", "true")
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
		"apply": func(old payer) { // writes only a schedule that the store does not expect
			old.applyHour(7).wants(0)
			old.exits(1, "status --json k").contains(old.tickAt(7).AddDate(0, 0, 1).Format(`"next_at":"2006-01-02T15:`))
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			old, today := payersAfterRun(t)

			// This time has passed, so the move marks nothing, and only the remembered schedules
			// prevent a second payment.
			today.applyHour(9).wants(0)
			write(old)
			today.pay(9, "").wants(76).contains("the job has moved")
		})
	}
}

func TestThePreviousReleaseRespectsASkippedStart(t *testing.T) {
	t.Parallel()
	old, today := payersAfterRun(t)

	old.applyHour(16).wants(1).contains("a second time today")
	today.applyHour(16).wants(0).contains("skipping the start")
	old.applyHour(16).wants(0)
	old.pay(16, "").wants(76)

	// A refused run marks its tick too.
	today.applyHour(9).wants(0)
	today.pay(9, "").wants(76)
	old.pay(9, "").wants(76)
}
