package main

import (
	"fmt"
	"testing"
	"time"
)

func TestStartBetweenTicksNamesItsCause(t *testing.T) {
	for name, c := range map[string]struct {
		late, storeLag time.Duration // late is the time since the tick, by the host's clock
		remedy         string
	}{
		"the scheduler fires too often": {6 * time.Hour, 0, "if each start should run the job, even after an earlier start on any host has succeeded, make --schedule"},
		"a slow clock is not the cause": {6 * time.Hour, 3 * time.Minute, "if each start should run the job, even after an earlier start on any host has succeeded, make --schedule"},
		"the store's clock is slow":     {0, 3 * time.Minute, `the store's clock, which selects the tick, is [23]m\S* behind this host's`},
		"the store's clock is fast":     {0, -time.Hour, "the store's clock, which selects the tick, is .* ahead of this host's"},
	} {
		t.Run(name, func(t *testing.T) {
			_, open := withClock(func() time.Time { return time.Now().Add(-c.storeLag) })
			tick := time.Now().UTC().Add(-c.late)
			line := []string{"--key", "k", "--schedule", fmt.Sprintf("CRON_TZ=UTC %d %d * * *", tick.Minute(), tick.Hour()), "--", "true"}

			invoke(t, open, nil, line...).want(t, 0)
			invoke(t, open, nil, line...).want(t, codeDone, "warning: nothing ran: .* after its tick .*"+c.remedy)
		})
	}
}
