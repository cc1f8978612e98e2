package compat

import "testing"

func TestThePreviousReleaseHonoursAManualDoneMark(t *testing.T) {
	t.Parallel()
	old, today := mixedFleet(t)

	// A run on the old host cannot be marked as done until it has ended.
	job := old.start("-k k --run-id pay").running()
	today.exits(75, "done k --run-id pay")
	job.kill()
	today.await("crashed", "history k")

	today.exits(0, "done k --run-id pay --holder anna --reason paid")
	old.exits(76, "-k k --run-id pay -- true")
	old.exits(0, "check k --succeeded-within 1h")
	old.exits(0, "history k").contains("anna").contains("marked as done: paid")

	// The done-mark survives the old host's writes, and either host can remove it.
	old.exits(0, "-k k --run-id other -- true")
	today.exits(76, "-k k --run-id pay -- true")
	today.exits(0, "forget k --run-id pay")
	old.exits(0, "-k k --run-id pay -- true")

	today.exits(0, "done k --run-id unstarted")
	old.exits(0, "forget k --run-id unstarted")
	today.exits(0, "-k k --run-id unstarted -- true")

	// The done command reads the schedule from the old host's record.
	const yearly = "CRON_TZ=UTC 0 0 1 1 *"
	old.exits(1, "-k yearly --schedule", yearly, "--", "false")
	tick := today.exits(0, "history yearly --json").objects()[0]["run_id"].(string)
	today.exits(64, "done yearly --run-id 2026")
	today.exits(0, "done yearly --run-id", tick[:len(tick)-1]+"+00:00")
	old.exits(76, "-k yearly --schedule", yearly, "--", "true")
	old.exits(0, "check")
}
