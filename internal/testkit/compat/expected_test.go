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

// The previous release must keep an expectation through each of its writes, and run a job whose
// key holds nothing else.
func TestAnExpectationInAMixedFleet(t *testing.T) {
	t.Parallel()
	url := sqliteURL(t)
	old, today := hosts(t, releases.Latest(), url)
	today.exits(0, "init")

	const fakeCrontab = "#!/bin/sh\nif [ $1 = -l ]; then cat installed; else cat >installed; fi\n"
	testutil.WriteFile(t, filepath.Join(today.dir, "crontab"), fakeCrontab, 0o755)
	today.write("installed", "")
	today = today.with("PATH=" + today.dir + ":" + sandbox.Path())

	// No tick of these schedules falls into the test.
	month := time.Now().UTC().AddDate(0, 6, 0).Month()
	scheduleOn := func(day int) string { return fmt.Sprintf("0 0 %d %d *", day, month) }
	apply := func(day int) {
		today.write("jobs", fmt.Sprintf("%s true # lockrun: --key k -b %s\n", scheduleOn(day), url))
		today.with("TZ=UTC").exits(0, "crontab --apply jobs")
	}
	wantNext := func(day int) {
		t.Helper()
		today.exits(1, "status --json k").contains(fmt.Sprintf("-%02d-%02dT00:00:00.000000Z", month, day))
	}

	apply(10)
	old.exits(1, "status --json k").contains(`"health":"unknown"`)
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
