// Package doctor checks the stores, this host and the settings of one job. Each finding has a cause
// and, if needed, a remedy.
package doctor

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/storeset"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/storekit/retry"
	"github.com/lockrun/lockrun/internal/storekit/secret"
	"github.com/lockrun/lockrun/internal/ui"
)

// Checker performs the checks of one invocation of lockrun doctor.
type Checker struct {
	Cfg      *config.Config
	Env      []string
	Stores   *storeset.Set
	ExitCode func(name string) int
	Timing   func(*config.Config) Timing

	checks     []backends.Check
	slowest    time.Duration     // the slowest read of the job's state, on any store
	history    []backends.Record // the job's runs, newest first
	historyErr error
}

// Timing describes the renewal schedule of a lease, measured from when the last successful renewal
// was sent.
type Timing struct {
	Heartbeat time.Duration // between renewals
	Grace     time.Duration // between SIGTERM and SIGKILL
	Term      time.Duration // until the command receives SIGTERM
}

// Checks runs all checks and returns their findings. An unreachable store is reported as a finding.
func (c *Checker) Checks() []backends.Check {
	c.checkStores("", storeset.Backend)
	c.checkStores("record ", storeset.Record)
	c.checkStores("fallback ", storeset.Fallback)

	c.checkSeriousWarnings()
	c.checkHost()
	c.checkHooks()
	c.checkJob()

	for i, k := range c.checks { // findings repeat parts of the store's URL
		c.checks[i].Cause, c.checks[i].Remedy = secret.MaskInMessage(k.Backend, k.Cause), secret.MaskInMessage(k.Backend, k.Remedy)
	}
	return c.checks
}

// pass records a check that passed. If remedy is not empty, the finding is shown as advice.
func (c *Checker) pass(where, check, cause, remedy string) {
	c.checks = append(c.checks, backends.Check{Backend: where, Check: check, OK: true, Cause: cause, Remedy: remedy})
}

func (c *Checker) fail(where, check, cause, remedy string) {
	c.checks = append(c.checks, backends.Check{Backend: where, Check: check, Cause: cause, Remedy: remedy})
}

// when returns remedy if needed is true, and otherwise "".
func when(needed bool, remedy string) string {
	if needed {
		return remedy
	}
	return ""
}

// checkStores checks the stores sequentially, so that they do not distort each other's timing.
func (c *Checker) checkStores(label string, role storeset.Role) {
	for _, store := range c.Stores.With(role) {
		c.checkStore(label, store)
	}
}

// checkStore checks one store. role is prepended to the names of the checks.
func (c *Checker) checkStore(role string, store *storeset.Member) {
	b, err := store.Open()
	if err != nil {
		c.checkOpen(store.Name(), role, err)
		return
	}

	var offset, margin time.Duration
	err = c.connect(b, role)
	if err == nil {
		offset, margin, err = c.measure(b)
	}
	c.checkOpen(b.Name(), role, err)
	if err == nil {
		c.checkScope(b, role, store)
	}

	ctx, cancel := context.WithTimeout(context.Background(), c.Cfg.BackendTimeout)
	defer cancel()
	for _, finding := range b.Doctor(ctx) {
		finding.Check = role + finding.Check
		c.checks = append(c.checks, finding)
	}

	if err == nil && !strings.HasPrefix(b.Name(), "sqlite:") { // SQLite uses the host's clock
		c.pass(b.Name(), role+"round trip", "the fastest of five requests took "+ui.Duration(2*margin), "")
		c.checkClock(b.Name(), role, offset, margin)
	}
	if err == nil {
		c.checkDrain(b.Name(), role, b)
	}
	if err == nil && c.Cfg.Key != "" && store == c.Stores.Main() { // the main store keeps the history
		c.history, c.historyErr = withTimeout(c, func(ctx context.Context) ([]backends.Record, error) {
			return b.History(ctx, backends.Query{Key: c.Cfg.Key, Limit: 500})
		})
	}
}

// withTimeout calls f with the backend timeout.
func withTimeout[T any](c *Checker, f func(context.Context) (T, error)) (T, error) {
	return retry.Within(context.Background(), c.Cfg.BackendTimeout, f)
}

func (c *Checker) checkOpen(store, role string, err error) {
	switch known, ok := errors.AsType[*backends.Error](err); {
	case ok:
		c.fail(store, role+"open", "cannot "+known.Op+": "+known.Err.Error(), known.Remedy)
	case err != nil:
		c.fail(store, role+"open", err.Error(), "")
	default:
		c.pass(store, role+"open", "the store is reachable", "")
	}
}

// measure times a few requests, and returns how far the store's clock is ahead of this host's, and
// the margin of error. It only reads, so that doctor works without write access.
func (c *Checker) measure(b core.Backend) (offset, margin time.Duration, err error) {
	for i := range 5 {
		sent := time.Now()
		now, err := withTimeout(c, b.Now)
		if half := time.Since(sent) / 2; i == 0 || half < margin {
			offset, margin = now.Sub(sent.Add(half)), half
		}
		sent = time.Now()
		if err == nil && c.Cfg.Key != "" {
			_, err = withTimeout(c, func(ctx context.Context) ([]backends.State, error) { return b.Status(ctx, c.Cfg.Key) })
		}
		if err != nil {
			return 0, 0, err
		}
		c.slowest = max(c.slowest, time.Since(sent))
	}
	return offset, margin, nil
}

// checkDrain reports whether this host is drained. The history does not show that, because a
// drained host's runs leave no record.
func (c *Checker) checkDrain(store, role string, rules core.RulePauser) {
	inForce, _ := withTimeout(c, rules.PauseRules) // the other checks report store failures

	for _, rule := range inForce {
		if rule.Scope == backends.HostScope(c.Cfg.Holder) {
			c.pass(store, role+"drain", fmt.Sprintf("host %q starts no jobs, because it was drained by %s", c.Cfg.Holder, rule.By),
				"to let the host start jobs again, run lockrun resume "+strings.Join(config.AttachDashes([]string{"--host", ui.ShellWord(c.Cfg.Holder)}), " "))
		}
	}
}

func (c *Checker) checkClock(store, role string, offset, margin time.Duration) {
	direction := "ahead of"
	if offset < 0 {
		direction = "behind"
	}
	c.pass(store, role+"clock", fmt.Sprintf("the store's clock is %s %s this host's", ui.Duration(offset.Abs()), direction),
		when(offset.Abs() > margin+time.Second,
			"run NTP on this host and the store's server, because --schedule and the history use the store's clock; "+
				"locking is unaffected only if the store's servers and proxies all have the same time; "+
				"correct their clocks while no job runs, because a jump forward expires leases"))
}
