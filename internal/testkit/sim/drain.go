package sim

import (
	"fmt"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/storeset"
)

// drained is the outcome of a run on a drained host. Users see a skipped run that leaves no record.
const drained backends.Outcome = "drained"

// drain executes a Drain and records its result. Each time field holds the constant never until its
// event occurs.
type drain struct {
	*process
	Drain

	doneAt time.Duration // when the command reported success
	idleAt time.Duration // when it reported that the holder had no running jobs
}

func (spec Drain) play(w *world) {
	d := &drain{process: newProcess(w, "op", spec.Host, spec.Mishap), Drain: spec, doneAt: never, idleAt: never}
	w.drains = append(w.drains, d)
	w.log(d.name, "%s", literal(spec))

	d.launch(d.main)
}

func (d *drain) main(set *storeset.Set) {
	var err error
	if d.Resume {
		_, err = set.ResumeHost(d.ctx, d.Holder)
	} else {
		_, err = set.PauseHost(d.ctx, d.Holder, backends.Pause{By: d.name, For: d.For})
	}
	if err != nil {
		return
	}

	d.sync(func() {
		d.doneAt = now()
		d.w.log(d.name, "is done")
	})
	if d.Wait == 0 {
		return
	}

	running, err := set.AwaitHost(d.ctx, d.Holder, d.Wait, nil)
	if err == nil && len(running) == 0 {
		d.sync(func() { d.idleAt = now() })
	}
}

// effect returns the period in which the command may have changed a store.
func (d *drain) effect() span {
	if d.faulted() {
		return d.life.longer(longestDelay)
	}
	return span{d.life.from, min(d.doneAt, d.life.to)}
}

// surely returns the period in which the holder was certainly drained.
func (d *drain) surely() span {
	if d.Resume {
		return span{never, never}
	}

	s := span{d.doneAt, never}
	if d.For > 0 {
		s.to = d.life.from + d.For - d.For/500 - d.w.tolerance() - d.w.setForward(span{d.life.from, never})
	}

	for _, o := range d.w.drains {
		if o != d && o.Holder == d.Holder && o.effect().to >= d.life.from {
			s.to = min(s.to, o.life.from)
		}
	}
	return s
}

// maybe returns the period in which the holder may have been drained in one of host's stores.
func (d *drain) maybe(host string) span {
	if d.Resume {
		return span{never, never}
	}

	s := span{d.life.from, never}
	if d.For > 0 {
		s.to = d.effect().to + d.For + d.For/500 + d.w.tolerance()
	}

	for _, o := range d.w.drains {
		missed := func(in *server) bool { return slices.Contains(d.w.serversOf(d.host), in) && !o.reached(in) }
		resumes := o.Resume && o.Holder == d.Holder && o.life.from > d.effect().to && d.w.lostData(o.life, never) == ""
		if resumes && !slices.ContainsFunc(d.w.serversOf(host), missed) {
			s.to = min(s.to, o.doneAt)
		}
	}
	return s
}

// exemptions returns the reasons why r may not have seen the drain by the given time.
func (d *drain) exemptions(r *run, until time.Duration) []exemption {
	shared := func(s *server) bool { return r.consulted(s) && (s.index == 0 || d.reached(s)) }

	return []exemption{
		d.w.lostWrites(d.process, until),
		exemptIf(!slices.ContainsFunc(d.w.servers, shared), onUnavailable),
	}
}

// checkDrains checks that a drained host starts no job, and that no other host is refused as
// drained.
func (w *world) checkDrains(r *run) {
	explained := false

	for _, d := range w.drains {
		if d.Holder == r.Holder && r.outer == nil { // a nested run shares the holder of its enclosing job
			explained = explained || d.maybe(r.host).meets(r.acquiring())
			d.check(r)
		}
	}

	if r.outcome == drained && r.waitingAt != never {
		w.reach("a waiter is drained")
	}
	if r.outcome == drained && !explained {
		w.violate(TrueRefusals, "%s is refused as drained, but its host is not drained", r.name)
	}
}

func (d *drain) check(r *run) {
	w, sure := d.w, d.surely()

	asked := r.earliestGrant()
	if r.started() && sure.has(asked) && sure.has(r.grantedAt) {
		w.violateUnless(d.exemptions(r, r.grantedAt), DrainsHold, "%s starts during the drain of %s", r.name, d.name)
	}

	if r.faulted() || w.disturbed(r.life) {
		return
	}

	idle := span{d.idleAt, sure.to}
	if r.started() && sure.has(d.idleAt) && r.job.ran.meets(idle) && sure.has(max(r.grantedAt, d.idleAt)) {
		exemptions := slices.Concat(d.exemptions(r, r.life.to), w.overrunExemptions(r, max(d.idleAt, r.job.ran.from)))
		w.violateUnless(exemptions, DrainsHold, "%s reports that the host is idle, but the job of %s is running", d.name, r.name)
	}

	gone := max(sure.from, r.life.from) + w.deadWaiter() + w.tolerance()
	if sure.has(gone) && r.acquiring().has(gone) {
		w.violateUnless(d.exemptions(r, gone), DrainsHold, "%s keeps waiting during the drain of %s", r.name, d.name)
	}
}

// drain gives r a holder name, and drains that holder before r starts, while r waits, or while its
// job runs.
func (g *generator) drain(r *Run) {
	r.Holder = fmt.Sprint("web", len(g.plan.Steps))
	r.CatchUp = 0 // the checker identifies runs by holder, which a series would share

	first := Drain{At: max(0, r.At-500*time.Millisecond+g.upTo(pick(g.Rand, 600*time.Millisecond, 5*time.Second))),
		Host: pick(g.Rand, r.Host, ""), Holder: r.Holder, Mishap: g.mishap()}
	if g.either() {
		first.Wait = g.upTo(10 * time.Second)
	}
	if g.IntN(4) == 0 {
		first.For = g.upTo(5 * time.Second)
	}
	g.add(first)

	if g.IntN(4) == 0 {
		g.add(Drain{At: first.At + g.upTo(time.Second), Host: first.Host, Holder: r.Holder, Resume: true})
	}
}
