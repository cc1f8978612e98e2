package doctor

import (
	"time"

	"github.com/lockrun/lockrun/internal/proc/supervise"
	"github.com/lockrun/lockrun/internal/sys/boottime"
	"github.com/lockrun/lockrun/internal/ui"
)

// checkHost checks this host's clocks and its support for process supervision.
func (c *Checker) checkHost() {
	c.checkSuspend(boottime.CountsSuspend())
	c.checkNTP(kernelClock())
	missing := append(supervise.Unprotected(), supervise.TryGuard()...)
	for _, m := range missing {
		c.pass("host", "supervision", m.What, m.Remedy)
	}
	if missing == nil {
		c.pass("host", "supervision", "lockrun can find and stop all processes of a job", "")
	}
}

func (c *Checker) checkSuspend(counted bool) {
	if counted {
		c.pass("host", "clock", "lease timers keep running during suspend", "")
	} else {
		c.pass("host", "clock", "lease timers may stop during suspend", "do not suspend this host while a job runs")
	}
}

// checkNTP never reports a failure, because lease deadlines do not depend on the wall clock.
func (c *Checker) checkNTP(synced bool, maxError time.Duration, err error) {
	switch {
	case err != nil:
		c.pass("host", "ntp", "cannot determine whether NTP synchronises this host's clock: "+err.Error(), "")
	case synced:
		c.pass("host", "ntp", "NTP keeps this host's clock within "+ui.Duration(maxError), "")
	default:
		c.pass("host", "ntp", "this host's clock is not synchronised",
			"run chrony or systemd-timesyncd (for a container, on its host); "+
				"a wrong clock affects log timestamps, and also --schedule if you use the local SQLite store")
	}
}
