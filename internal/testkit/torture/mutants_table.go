package main

import (
	"time"
)

// mutants lists typical bugs of a distributed lock.
var mutants = []mutant{
	{name: "no deadline", store: "sqlite", fault: "none", rules: []string{ruleOverlap}, edits: []edit{
		{"heartbeat.go", `h.deadline.Set(d.Stop, d.Kill)`, ``},
	}},
	{name: "the owner is not compared", store: "sqlite", fault: "none", rules: []string{ruleOverlap}, edits: []edit{
		{"lease/internal/state/rules.go", `l.Owner == owner && l.Live(at)`, `owner != "" && l.Live(at)`},
	}},
	{name: "token from the host's clock", store: "sqlite", fault: "none", rules: []string{ruleToken}, edits: []edit{
		{"command.go", `FormatInt(rec.Token, 10)`, `FormatInt(time.Now().Unix(), 10)`},
	}},
	{name: "expiry by the host's clock", store: "redis", fault: "none", rules: []string{ruleOverlap}, edits: []edit{
		{"lease/internal/storage/read.go", `early, late := v.Now, v.Now`, `early, late := time.Now(), v.Now`},
	}},
	{name: "skip on error", store: "sqlite", fault: "locked", rules: []string{ruleSkip}, edits: []edit{
		{"internal/client/run/exit.go", `return Unavailable`, `return Skipped`},
	}},
	{name: "release before the tree is gone", store: "sqlite", fault: "none", rules: []string{ruleOverlap}, edits: []edit{
		{"internal/proc/supervise/stop.go", `t.left = t.countLeft()`, `t.left = 0`},
	}},
	{name: "a guard that kills nothing", store: "sqlite", fault: "none", rules: []string{ruleOverlap, ruleGone}, edits: []edit{
		{"internal/proc/guard/guard.go", `w.job.stopAndKill()`, `syscall.Exit(0)`},
	}},
	{name: "a guard that releases the lease despite a stray process", store: "redis", fault: "none", key: failover, rules: []string{ruleOverlap}, edits: []edit{
		{"internal/proc/guard/guard.go", `!w.proveJobGone()`, `false`},
	}},
	{name: "a guard that forgets the fallback", store: "redis", fault: "none", key: failover, rules: []string{ruleFailover}, edits: []edit{
		{"internal/client/storeset/expire.go", `s.With(Leases)`, `s.With(Backend)`},
	}},
	{name: "redis: the version is not compared", store: "redis", fault: "none", rules: []string{ruleOverlap}, edits: []edit{
		{"backends/redis/write.go", `~= version or is == '' end`, `== 'none' end`},
	}},
	{name: "mariadb: the version is not compared", store: "mariadb", fault: "none", rules: []string{ruleOverlap}, edits: []edit{
		{"backends/sqldb/write.go", `WHERE name = $1 AND version = $5"`, `WHERE name = $1"`},
	}},
	{name: "zookeeper: a marker outlives its node", store: "zookeeper", fault: "node deleted", key: "hot-a", rules: []string{ruleOverlap}, edits: []edit{
		{"backends/zookeeper/write.go", `strings.HasPrefix(name, "k/")`, `false`},
		{"backends/zookeeper/write.go", `string(next.Data), old.writes)`, `string(next.Data), -1)`},
	}},
	{name: "only the first store gets the run id", store: "sqlite", fault: "none", key: severalStores, rules: []string{ruleOnce}, edits: []edit{
		{"internal/client/holder/stores.go", `slot := lease.Grant().Slot`, `slot := lease.Grant().Slot; r.RunID = ""`},
	}},
	{name: "stores grant different slots", store: "sqlite", fault: "none", key: severalStores, rules: []string{ruleOverlap}, edits: []edit{
		{"internal/client/holder/stores.go", `i > 0 && slot != r.FirstSlot`, `false`},
	}},
	{name: "additional keys are not shared between jobs", store: "redis", fault: "none", key: overlappingSets, rules: []string{ruleOverlap}, edits: []edit{
		{"internal/client/holder/additional.go", `Key: k.key.Name, Slots: k.key.Slots,`, `Key: k.key.Name + r.Key, Slots: k.key.Slots,`},
	}},
	{name: "the fallback is not held too", store: "sqlite", fault: "none", key: withFallback, rules: []string{ruleOverlap}, edits: []edit{
		{"internal/client/storeset/acquisition.go", `stores = append(stores, holder.Advisory(store, BesideNote+a.Set.Name(), a.fallbackDown))`, ``},
	}},
	{name: "a release gives up early", store: "redis", fault: "outage", rules: []string{ruleRelease}, edits: []edit{
		{"internal/client/holder/report.go", `r.mayBeLate() && !shutDown`, `shutDown`},
	}},
	{name: "a killed script frees the lock", store: "sqlite", fault: "none", rules: []string{ruleOverlap, ruleGone}, edits: []edit{
		{"internal/proc/supervise/stop.go", ` || t.status.Signaled() {`, ` {`},
	}},
	{name: "the largest --slots wins", store: "sqlite", fault: "none", key: "alone-or-not", rules: []string{ruleOverlap}, edits: []edit{
		{"lease/internal/state/rules.go", `min(limit, l.Limit)`, `max(limit, l.Limit)`},
	}},
	{name: "a failure is recorded as a success", store: "sqlite", fault: "none", rules: []string{ruleHistory}, edits: []edit{
		{"command.go", `Failed: t.Code != 0,`, `Failed: t.Code < 0,`},
	}},
	{name: "a holder that has left looks crashed", store: "sqlite", fault: "none", key: "hot-a", operatorDelay: 50 * time.Millisecond, rules: []string{ruleHistory}, edits: []edit{
		{"lease/internal/history/reporter.go", `dead := map[string]bool{}`, `dead := map[string]bool{}; time.Sleep(1e8)`},
		{"lease/internal/history/reporter.go", `"strings"`, `"strings"; "time"`},
		{"lease/internal/history/reporter.go", `if len(dead) > 0 {`, `if false {`},
	}},
	{name: "unlock leaves the workers running", store: "sqlite", fault: "none", key: unlockWorker, rules: []string{ruleOverlap}, edits: []edit{
		{"heartbeat.go", `tree.Lost(h.unlocked.raised())`, `tree.Lost(false)`},
	}},
	{name: "stop does not wait", store: "sqlite", fault: "none", rules: []string{ruleStop}, edits: []edit{
		{"internal/client/storeset/stop.go", `now := s.fateOf(ctx, h)`, `now := Stopped{Job: h[0].State, Fate: Ended}`},
	}},
	{name: "--replace breaks the lease", store: "sqlite", fault: "none", key: "replaced", rules: []string{ruleOverlap}, edits: []edit{
		{"lease/stop.go", `askToStop(ctx, q.store, d.Key, token, reason.ReplacedBy(r.Holder))`,
			`q.store.Change(ctx, d.Key, "", func(d *state.Document, at state.Moment) error {
				_, err := d.Unlock(token, reason.ReplacedBy(r.Holder), q.store.Retention, at)
				return err
			})`},
	}},
	{name: "a standby repeats a failure", store: "sqlite", fault: "none", key: "standby", operatorDelay: time.Hour, rules: []string{ruleStandby}, edits: []edit{
		{"lease/internal/state/run_state.go", `if r.Standby && !r.Rerun {`, `if false {`},
	}},
	{name: "forget removes a lease", store: "sqlite", fault: "none", key: "hot-a", operatorDelay: 50 * time.Millisecond, rules: []string{ruleOverlap}, edits: []edit{
		{"lease/internal/cleanup/forget.go", `d.IgnorePauses()`, `d.Slots, d.Queue = nil, state.QueueNote{}`},
	}},
	{name: "prune removes what is in use", store: "sqlite", fault: "none", key: "tick", rules: []string{ruleOnce, ruleOverlap}, edits: []edit{
		{"lease/internal/cleanup/prune.go", `if !idle {`, `if !idle && false {`},
	}},
}
