package sim

import (
	"bytes"
	"slices"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/storeset"
)

// This file checks the final state of the stores, mostly through the commands that a user would
// run.

// largestDocument is well above the size of a key's document with all its records and run ids.
const largestDocument = 16 << 10

// checkStores waits for all leases and queue entries to expire, then checks each key's history and
// that the key can still be acquired.
func (w *world) checkStores() {
	quiet := now()
	for _, r := range w.runs {
		quiet = max(quiet, w.holding(r).to, min(w.staleEntry(r).to, now()+time.Hour))
	}
	w.pass(min(quiet-now(), 24*time.Hour) + time.Second)

	for _, key := range w.keys() {
		w.checkHistory(key, w.carryOut(Command{Verb: History, Key: key}).records)
		w.checkFates(key)
		w.checkUnresolved(key)
		w.tryDoneRuns(key)
		w.liftSelfPause(key)

		if r := w.runToEnd(Run{Key: key, RunID: "new"}); r.outcome != backends.Succeeded {
			w.violate(Progress, "a new run of %q ends as %s after the faults: %v", key, r.outcome, r.refusal)
		}
	}

	w.checkCrashes()
	w.checkSize()
}

func (w *world) carryOut(spec Command) *command {
	c := w.startCommand(spec)
	if !w.settle(time.Minute) || (!c.succeeded() && !c.refused()) {
		w.violate(Progress, "%s %s fails after the faults: %v", spec.Verb, spec.Key, c.err)
	}

	return c
}

func (w *world) runToEnd(spec Run) *run {
	r := w.startRun(spec)
	w.settle(time.Minute)

	return r
}

// tryDoneRuns checks that each successful run id is still done, even if its done-mark has been
// archived.
func (w *world) tryDoneRuns(key string) {
	tried := map[string]bool{"": true}

	for _, done := range slices.Backward(slices.Clone(w.runs)) {
		if done.Key != key || tried[done.RunID] || done.outcome != backends.Succeeded || w.reportedAt(done) == never || done.outage {
			continue
		}
		tried[done.RunID] = true

		if !w.isDone(done) {
			w.violateUnless(w.markExemptions(done, span{now(), now()}), DoneOnce, "%q is no longer done, although %s completed it", done.RunID, done.name)
		}
	}
}

// checkHistory compares a key's history with its runs. It matches them by holder name, which is
// unique among the runs of a key.
func (w *world) checkHistory(key string, records []backends.Record) {
	byHolder := map[string][]backends.Record{}
	for _, rec := range records {
		byHolder[rec.Holder] = append(byHolder[rec.Holder], rec)
	}

	for _, r := range w.runs {
		if r.Key == key && !r.outage {
			w.checkRecords(r, byHolder[r.name])
		}
		if slices.Contains(r.keyNames()[1:], key) {
			w.checkOnlyHeld(key, r, byHolder[r.name])
		}
	}
	for _, r := range w.runs {
		delete(byHolder, r.name)
	}
	for _, c := range w.commands {
		if c.Verb == Done && c.Key == key {
			w.checkMarkRecords(c, byHolder[c.name])
			delete(byHolder, c.name)
		}
	}

	if len(byHolder) > 0 {
		w.violate(TrueHistory, "%q has records of %d runs that never existed", key, len(byHolder))
	}
}

func (w *world) checkRecords(r *run, records []backends.Record) {
	own := 0
	for _, rec := range records {
		switch {
		case r.isRecord(rec):
			own++
			w.checkStoredDuplicate(r, rec)
		case !w.isTrace(r, rec):
			w.violate(TrueHistory, "%s ended as %q, but has a record %q with token %d", r.name, r.outcome, rec.Outcome, rec.Token)
		}
	}

	exemptions := []exemption{
		w.forgot(r.Key, "", span{r.life.from - w.tolerance(), never}),
		w.pruned(span{r.life.from - w.tolerance(), never}),
		w.lostRecord(r),
		exemptIf(slices.ContainsFunc(w.runs, func(o *run) bool { return w.lostToken(o) != "" }), dataLoss), // records are identified by token
		exemptIf(w.crowdedOut(r) || now()-r.life.from > historyAge-time.Hour, retention),
	}

	switch {
	case own > 1 && (r.granted() || !r.faulted()):
		w.violate(TrueHistory, "%s has %d records", r.name, own)
	case own == 0 && r.outcome != drained && (r.started() || !r.faulted()):
		w.violateUnless(exemptions, TrueHistory, "%s ended as %q, but has no record of that", r.name, r.outcome)
	}
}

// crowdedOut reports whether history_keep may have removed r's record to make room for newer
// records.
func (w *world) crowdedOut(r *run) bool {
	newer := 0
	for _, o := range w.rivalsOf(r) {
		switch {
		case o.faulted() || w.disturbed(o.life): // o may have left several records, at any later time
			newer += w.plan.Keep
		case o.life.to+w.tolerance() > r.life.from:
			newer++
		}
	}

	for _, c := range w.commands {
		if c.Verb == Done && c.Key == r.Key && c.effect().to+w.tolerance() > r.life.from {
			newer++
		}
	}

	return w.plan.Keep > 0 && (newer >= w.plan.Keep || r.faulted())
}

// isRecord reports whether rec correctly describes r's outcome. If r did not release its lease, the
// store may have had to infer the outcome.
func (r *run) isRecord(rec backends.Record) bool {
	switch {
	case rec.RunID != r.RunID:
		return false
	case !r.granted():
		return rec.Token == 0 && rec.Outcome == r.outcome
	case rec.Token != r.grant.Token || rec.Attempt != r.grant.Attempt:
		return false
	case r.released() && r.w.lostData(r.life, never) == "":
		return rec.Outcome == r.outcome
	case rec.Outcome == backends.Unlocked:
		return r.w.commanded(Unlock, r.Key, r.life.longer(never))
	case rec.Outcome == backends.NotStarted:
		return !r.started()
	}
	return slices.Contains([]backends.Outcome{r.job.outcome, backends.Lost, backends.Crashed}, rec.Outcome)
}

// isTrace reports whether rec may be the side effect of a request whose response r never received,
// or did not live to act on.
func (w *world) isTrace(r *run, rec backends.Record) bool {
	unsure := r.faulted() || w.lostData(r.life, never) != "" || w.jumped(r.sinceOpened()) != "" || w.commanded(Unlock, r.Key, r.life)
	return unsure && (rec.Outcome.Refusal() || rec.Outcome == backends.Crashed || rec.Outcome == backends.Unlocked)
}

// checkSize checks that forgetting all keys leaves at most one small document per key.
func (w *world) checkSize() {
	w.pass(2*time.Minute + w.setBack())

	for _, host := range w.hosts() {
		for _, key := range w.keys() {
			w.carryOut(Command{Verb: Forget, Host: host, Key: key})
		}
	}

	for _, s := range w.servers {
		size, documents := 0, 0
		for name, it := range s.items {
			if strings.HasPrefix(name, "p/") { // the pause rules belong to no key
				continue
			}

			size += len(it.Data)
			if s.Removes || len(it.Data) > 1 { // without conditional deletes, empty documents may remain
				documents++
			}
		}

		if keys := len(w.keys()); documents > keys || size > 400*keys {
			w.violate(Bounded, "%s has %d bytes in %v after all keys were forgotten", s.name, size, s.list(""))
		}
	}
}

// written is called after each write to a store.
func (w *world) written(s *server, it backends.Item) {
	if len(it.Data) > largestDocument {
		w.violate(Bounded, "%s in %s has %d bytes", it.Name, s.name, len(it.Data))
	}

	w.observeWrite(s, it)
}

// noteCopy records when the record store first received a run's record. It inspects the write
// itself instead of trusting the run's report.
func (p *process) noteCopy(s *server, name string, data []byte) {
	if s.Role == storeset.Record && strings.HasPrefix(name, "k/") && bytes.Contains(data, []byte(`"holder":"`+p.name+`"`)) {
		p.copiedAt = min(p.copiedAt, now())
	}
}
