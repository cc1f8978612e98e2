package sim

import (
	"cmp"
	"errors"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/catchup"
	product "github.com/lockrun/lockrun/internal/client/run"
)

// turn links a run to its catch-up series or to its enclosing job, and is zero for other runs. A
// series is the sequence of runs that one invocation with --catch-up makes.
type turn struct {
	outer *run // the run whose job started this run

	series  *catchup.Series
	first   *run          // the first run of the series, possibly this run
	beganAt time.Duration // when the series began

	end    catchup.End
	closed chan struct{} // closed when the run's code has returned
}

// startSeries runs the real loop of package catchup. Each run of the series is a separate process
// with the same faults, so that the checker can distinguish the runs. Killing any of them ends the
// series.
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

// endTurn passes r's result to its series, unless r was killed.
func (r *run) endTurn(ended *product.Run, e product.Ending) {
	if r.series == nil {
		return
	}
	defer close(r.closed)

	end, _ := ended.EndOfTurn(e)
	r.sync(func() { r.end = end })
}

// declined reports whether r was skipped because its tick is too old or not owed.
func (r *run) declined() bool {
	return r.outcome == backends.Skipped && (errors.Is(r.refusal, catchup.ErrTooOld) || errors.Is(r.refusal, catchup.ErrNotOwed))
}
