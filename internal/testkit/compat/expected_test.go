package compat

import (
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"github.com/lockrun/lockrun/internal/testkit/compat/releases"
	"github.com/lockrun/lockrun/internal/testkit/sandbox"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

// Each release must read the other's expectations, and keep them through each of its writes.
func TestAnExpectationInAMixedFleet(t *testing.T) {
	t.Parallel()
	url := sqliteURL(t)
	old, today := hosts(t, releases.Latest(), url)
	today.exits(0, "init")

	apply := func(day int) {
		today.applyCrontab(fmt.Sprintf("%s true # lockrun: --key k -b %s", scheduleOn(day), url))
	}
	wantNext := func(day int) {
		t.Helper()
		old.wantNextTick("k", day)
		today.wantNextTick("k", day)
	}

	apply(10)
	wantNext(10)
	old.exits(0, "pause k")
	old.exits(0, "resume k")
	old.exits(0, "prune")
	wantNext(10)

	// These runs are of a tick before the change, so they do not supersede it.
	apply(20)
	old.exits(0, "-k k --schedule", "CRON_TZ=UTC "+scheduleOn(10), "--", "true")
	today.exits(76, "-k k --schedule", "CRON_TZ=UTC "+scheduleOn(10), "--", "true")
	for range 20 {
		old.exits(0, "-k k --rerun --schedule", "CRON_TZ=UTC "+scheduleOn(10), "--", "true")
	}
	old.exits(0, "check")
	today.exits(0, "check")
	wantNext(20)

	old.exits(0, "forget k")
	today.exits(1, "check").contains("nothing was checked")
}

// distantMonth has no tick that falls into a test.
var distantMonth = time.Now().UTC().AddDate(0, 6, 0).Month()

func scheduleOn(day int) string { return fmt.Sprintf("0 0 %d %d *", day, distantMonth) }

// applyCrontab installs lines through a fake crontab program, in UTC.
func (h host) applyCrontab(lines string) { h.tryCrontab("UTC", lines).wants(0) }

// tryCrontab is like applyCrontab, but takes the host's time zone, and permits a refusal.
func (h host) tryCrontab(zone, lines string) result {
	const fakeCrontab = "#!/bin/sh\ntouch installed; if [ $1 = -l ]; then cat installed; else cat >installed; fi\n"
	testutil.WriteFile(h.t, filepath.Join(h.dir, "crontab"), fakeCrontab, 0o755)

	h.write("jobs", lines+"\n")
	return h.with("PATH="+h.dir+":"+sandbox.Path(), "TZ="+zone).try("crontab --apply jobs")
}

// wantNextTick checks that the job's next tick is that of scheduleOn(day).
func (h host) wantNextTick(key string, day int) {
	h.t.Helper()
	h.exits(1, "status --json "+key).contains(fmt.Sprintf("-%02d-%02dT00:00:00.000000Z", distantMonth, day))
}
