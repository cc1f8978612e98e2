package main

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

// The manifests' CronJobs fire in UTC, whatever zone their image sets.
func TestACronJobLosesNoTickInAnImageWithAnotherZone(t *testing.T) {
	t.Setenv("TZ", "Asia/Shanghai")

	for _, file := range []string{"examples/kubernetes/cronjob.yaml", "README.md"} {
		option := regexp.MustCompile(`--schedule"?, "(.*?)(\d+ \d+ \* \* \*)"`).FindStringSubmatch(string(testutil.Must(os.ReadFile(file))))
		if option == nil {
			t.Fatalf("%s has no daily --schedule in a list of arguments", file)
		}

		c, expr := newCalendar(t), strings.TrimSpace(option[1]+" 0 9-16 * * *")
		for hour := 9; hour <= 16; hour++ {
			ownTick := fmt.Sprintf("test $LOCKRUN_RUN_ID = 2026-10-10T%02d:00:00Z", hour)
			c.at(fmt.Sprintf("10 %02d:00:01", hour)).start(expr, "", ownTick).wantDays(t, "10 ").want(t, 0)
		}
	}
}
