package doctor

import (
	"fmt"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/cli/pod"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/schedule"
	"github.com/lockrun/lockrun/internal/ui"
)

// checkJob compares the job's settings with its history. Conflicting settings are reported even
// without a key.
func (c *Checker) checkJob() {
	for _, p := range c.Cfg.Conflicts {
		c.fail("job", "settings", p.Text, fmt.Sprintf("a run with these settings would exit %d", c.ExitCode(p.Exit)))
	}
	if c.Cfg.Key == "" || len(c.Cfg.Conflicts) > 0 {
		return
	}
	if c.Cfg.AutoTTL {
		successes := c.runs(backends.Succeeded)
		c.Cfg = c.Cfg.WithTTL(config.TTLFor(successes[:min(len(successes), config.AutoTTLRuns)]))
	}
	timing := c.Timing(c.Cfg)
	longest, comparison := c.longestRun()
	c.checkTTL(longest, comparison)
	c.checkHeartbeat(timing)
	c.checkGrace(timing.Grace)
	c.checkPod(timing.Grace)
	if timeout := c.Cfg.Timeout; timeout > 0 {
		c.pass("job", "timeout", ui.Duration(timeout)+comparison,
			when(longest > timeout*4/5, "a slightly slower run would be stopped; use a longer --timeout"))
	}
	if s, err := schedule.Parse(c.Cfg.Schedule); err == nil {
		next := s.After(time.Now())
		gap := s.After(next).Sub(next)
		advice := "a run can outlast the schedule's interval, which causes the next run to be skipped; " +
			"run the job less often, or use a --wait of at most two intervals; see docs/waiting.md#prevent-repeated-runs"
		if c.Cfg.Wait != 0 {
			advice = "a run can outlast the schedule's interval, which delays the next run or causes it to be skipped; run the job less often"
		}
		c.pass("job", "schedule", fmt.Sprintf("the next tick is %s, and another follows %s later", next.Format(time.RFC3339), ui.Duration(gap)),
			when(longest > gap, advice))
	}
	c.checkRisks()
}

// runs returns the job's runs that have any of the given outcomes.
func (c *Checker) runs(outcomes ...backends.Outcome) []backends.Record {
	return slices.DeleteFunc(slices.Clone(c.history), func(r backends.Record) bool { return !slices.Contains(outcomes, r.Outcome) })
}

// longestRun returns the duration of the longest run that was not stopped, and a phrase to append
// to a finding.
func (c *Checker) longestRun() (longest time.Duration, phrase string) {
	runs := c.runs(backends.Succeeded, backends.Failed)
	if len(runs) == 0 {
		return 0, "; the job has no finished runs to compare this setting with"
	}
	for _, r := range runs {
		if r.Duration != nil {
			longest = max(longest, *r.Duration)
		}
	}
	return longest, "; the longest recent run took " + ui.Duration(longest)
}

func (c *Checker) checkTTL(longest time.Duration, comparison string) {
	ttl, advised := ui.Duration(c.Cfg.TTL), roundUp(longest*3/2)
	switch {
	case c.historyErr != nil:
		c.fail("job", "ttl", fmt.Sprintf("cannot read the history of %s: %v", ui.Quoted(c.Cfg.Key), c.historyErr), "fix the problem with the store first")
	case c.Cfg.AutoTTL:
		c.pass("job", "ttl", ttl+", based on past runs"+comparison, "")
	default:
		c.pass("job", "ttl", ttl+comparison, when(c.Cfg.TTL < advised,
			"consider --ttl "+ui.Duration(advised)+" so that a running job can survive a store outage; the drawback is that a crashed host blocks the job for the whole TTL"))
	}
}

// roundUp rounds d up to a value that is easy to type.
func roundUp(d time.Duration) time.Duration {
	step := time.Second
	if d > time.Minute {
		step = time.Minute
	}
	return (d + step - 1).Truncate(step)
}

// checkHeartbeat fails if the store is too slow to renew the lease in time.
func (c *Checker) checkHeartbeat(t Timing) {
	cause := fmt.Sprintf("every %s; the store took up to %s to respond", ui.Duration(t.Heartbeat), ui.Duration(max(c.slowest, time.Millisecond)))
	if c.slowest < t.Term-t.Heartbeat {
		c.pass("job", "heartbeat", cause, "")
	} else {
		c.fail("job", "heartbeat", cause, "use a longer lease, like --ttl "+ui.Duration(roundUp(20*c.slowest)))
	}
}

// checkGrace looks for stopped runs that did not exit on SIGTERM.
func (c *Checker) checkGrace(grace time.Duration) {
	stopped, killed := c.runs(backends.Lost, backends.TimedOut), 0
	for _, r := range stopped {
		if r.ExitCode != nil && *r.ExitCode == 128+9 {
			killed++
		}
	}
	c.pass("job", "grace", ui.Duration(grace)+" from SIGTERM to SIGKILL", when(killed > 0,
		fmt.Sprintf("%d of %d stopped runs had to be killed; make the command exit on SIGTERM, or use a longer --grace", killed, len(stopped))))
}

// checkPod compares lockrun's shutdown time with the default termination grace period of
// Kubernetes, because the actual setting is not visible inside the pod.
func (c *Checker) checkPod(grace time.Duration) {
	if !pod.Inside(c.Env) {
		return
	}
	need := 2*grace.Round(time.Second) + 2*time.Second // one grace period for cleanup, and one before SIGKILL
	if c.Cfg.Watched() {
		need += c.Cfg.HookTimeout
	}
	c.pass("job", "terminationGracePeriodSeconds", "if the pod is deleted, lockrun needs up to "+ui.Duration(need)+" to clean up after the command has ended",
		when(need >= 30*time.Second, fmt.Sprintf("the Kubernetes default of 30 seconds is too short; set the pod's grace period to at least %d seconds", int(need.Seconds())+10)))
}

// checkRisks reports options that weaken a guarantee.
func (c *Checker) checkRisks() {
	if c.Cfg.OnLost == config.OnLostContinue {
		c.pass("job", "on-lost", "the command keeps running if the lease is lost", "two runs may overlap; use the fencing token in LOCKRUN_TOKEN to reject stale writes")
	}
	switch c.Cfg.OnUnavailable {
	case config.OnUnavailableRun:
		c.pass("job", "on-unavailable", "the command runs without a lock if the store is down",
			"every host may run the job during an outage; use this option only if that is safe")
	case config.OnUnavailableFallback:
		c.pass("job", "on-unavailable", "the lock is acquired in the fallback store if the primary store is down",
			"during an outage, hosts that use different fallback stores may each run the job")
	case config.OnUnavailableSkip:
		c.pass("job", "on-unavailable", "the run is skipped if the store is down", "monitor the job with lockrun check to detect skipped runs")
	}
}
