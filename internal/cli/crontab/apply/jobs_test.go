package apply

import (
	"fmt"
	"strings"
	"testing"

	"github.com/lockrun/lockrun/internal/cli/crontab"
	"github.com/lockrun/lockrun/internal/cli/crontab/installed"
	"github.com/lockrun/lockrun/internal/cli/help"
	"github.com/lockrun/lockrun/internal/cli/invocation"
	"github.com/lockrun/lockrun/internal/config"
)

// Many lines may share one key to exclude each other, and must not all be compared in pairs.
func TestManyLinesOnOneKey(t *testing.T) {
	inv := &invocation.Invocation{Cfg: &config.Config{}, Manual: help.Manual{Commands: Commands}}
	inv.Env = []string{"HOME=" + t.TempDir()}

	allocations := func(lines int) float64 {
		var text strings.Builder
		for i := range lines {
			fmt.Fprintf(&text, "%d %d * * * lockrun -b redis://127.0.0.1:1 -k db --schedule 'CRON_TZ=UTC %[1]d %[2]d * * *' -- job%d\n", i%60, i/60, i)
		}
		a := &application{inv: inv, o: crontab.Options{Zone: "UTC", Program: "lockrun", Commands: Commands}, next: text.String()}

		return testing.AllocsPerRun(1, func() {
			if jobs, _ := a.certainJobs(installed.Crontab{Text: a.next}, nil); len(jobs) == 0 || !jobs[0].Shared {
				t.Errorf("got %+v", jobs)
			}
		})
	}

	if few, many := allocations(20), allocations(200); many > 15*few {
		t.Errorf("20 lines take %.0f allocations, and 200 take %.0f", few, many)
	}
}
