package sim

import (
	"cmp"
	"errors"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/catchup"
	product "github.com/lockrun/lockrun/internal/client/run"
)

// turn is the part of a run that belongs to a start with --catch-up, or to a job around it. It is zero for any other run.
type turn struct {
	outer *run // whose job has started this one

	series  *catchup.Series
	first   *run          // of the series; it may be this one
	beganAt time.Duration // the series

	end    catchup.End
	closed chan struct{} // its code has returned
}

// startSeries runs the real loop of package catchup. Each of its runs is a process of its own, with the same bad luck, so
// that the judge can tell them apart. The series dies with any of them.
func startSeries(w *world, spec Run) {
	p := newProcess(w, "line", spec.Host, Mishap{})

	var first *run
	next := func(series *catchup.Series) (none struct{}, end catchup.End) {
		var r *run
		p.sync(func() {
			r = w.startTurn(spec, turn{series: series, beganAt: p.life.from, end: catchup.End{Halt: true}, closed: make(chan struct{})})
			first = cmp.Or(first, r)
			r.first = first
		})
		if r == nil {
			return none, catchup.End{Halt: true}
		}

		<-r.closed
		return none, r.end
	}

	go func() {
		catchup.Run(spec.CatchUp, next)
		p.post("exit", p.die)
	}()
}

// endTurn tells the series how the run has ended, unless it was killed.
func (r *run) endTurn(ended *product.Run, e product.Ending) {
	if r.series == nil {
		return
	}
	defer close(r.closed)

	end, _ := ended.EndOfTurn(e)
	r.sync(func() { r.end = end })
}

// declined reports whether the run was refused since its tick is not to be made up for.
func (r *run) declined() bool {
	return r.outcome == backends.Skipped && (errors.Is(r.refusal, catchup.ErrTooOld) || errors.Is(r.refusal, catchup.ErrNotOwed))
}
