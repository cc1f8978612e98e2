package config

import (
	"strings"
	"testing"
)

func TestWhichTicksARunIsFor(t *testing.T) {
	const berlin = "CRON_TZ=Europe/Berlin 0 1 * * *"

	for _, c := range []struct {
		args, env string
		runID     string
		backfill  bool
		warnings  int
	}{
		{"--ttl 1m", "LOCKRUN_SCHEDULE=" + berlin + ";LOCKRUN_RUN_ID=2026-07-01T01:00:00+02:00", "2026-06-30T23:00:00Z", true, 0},
		{"--catch-up 1d", "LOCKRUN_SCHEDULE=" + berlin + ";LOCKRUN_RUN_ID=2026-06-30t23:00:00.000z", "2026-06-30T23:00:00Z", true, 0},

		// As in earlier releases, the flag overrides the variable.
		{"--run-id 2026-07-01T01:00:00+02:00", "LOCKRUN_SCHEDULE=" + berlin, "2026-07-01T01:00:00+02:00", false, 1},
		{"--run-id 2026-06-30T23:00:00Z --catch-up 1d", "LOCKRUN_SCHEDULE=" + berlin, "2026-06-30T23:00:00Z", false, 0},
		{"--run-id 2026-07-01T15:00:00+02:00", "LOCKRUN_SCHEDULE=" + berlin, "2026-07-01T15:00:00+02:00", false, 0},

		{"--ttl 1m", "LOCKRUN_CATCH_UP=1d", "", false, 0},
	} {
		cfg := good(t, "--key k "+c.args+" -- x", strings.Split(c.env, ";")...)
		if cfg.RunID != c.runID || cfg.CatchUp != 0 || len(cfg.SeriousWarnings) != c.warnings ||
			(cfg.Schedule == berlin && cfg.BackfillZone == "Europe/Berlin") != c.backfill {
			t.Errorf("%s: run id %q, schedule %q in %q, catch-up %v, warnings %q", c.args, cfg.RunID, cfg.Schedule, cfg.BackfillZone, cfg.CatchUp, cfg.SeriousWarnings)
		}
	}
}
