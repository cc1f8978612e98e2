package sim

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// world holds the state of one simulation: the stores, the processes and everything that has
// happened to them.
type world struct {
	*kernel
	plan   Plan
	calmAt time.Duration // no fault begins later

	farthest time.Duration // the greatest Run.Far

	servers    []*server
	processes  []*process
	living     int
	runs       []*run
	drains     []*drain
	commands   []*command
	installs   []*install
	programs   map[string][]client // by host, the clients of a Program until a run takes them over
	outages    []Outage
	undone     []undone // the writes that outages rolled back
	clockSteps []ClockStep

	trace      strings.Builder
	reached    map[string]int
	histories  map[string][]backends.Record
	violations []Violation
}

func newWorld(plan Plan) *world {
	if len(plan.Stores) == 0 {
		plan.Stores = []Store{{}}
	}

	w := &world{kernel: newKernel(), plan: plan, programs: map[string][]client{}, reached: map[string]int{}, histories: map[string][]backends.Record{}}
	for _, step := range plan.Steps {
		w.calmAt = max(w.calmAt, faultsEnd(step))
		w.after(step.start(), func() { step.play(w) })

		if r, isRun := step.(Run); isRun {
			w.farthest = max(w.farthest, r.Far)
		}
	}

	return w
}

// faultsEnd returns the time by which all of step's faults are over.
func faultsEnd(step Step) time.Duration {
	const flakyFor = 15 * time.Second

	end := step.start() + flakyFor
	switch step := step.(type) {
	case Run:
		end += step.Splay + step.Job + step.Mishap.After + step.Mishap.For
	case Command:
		end += step.Mishap.After + step.Mishap.For
	case Install:
		end += step.Mishap.After + step.Mishap.For
	case Drain:
		end += step.Mishap.After + step.Mishap.For
	case Outage:
		end += step.For
	}
	return end
}

// serversOf returns the servers of host's stores, creating them on first use.
func (w *world) serversOf(host string) (all []*server) {
	for i, spec := range w.plan.Stores {
		name := fmt.Sprint("store", i)
		if spec.Local {
			name += host
		}

		at := slices.IndexFunc(w.servers, func(s *server) bool { return s.name == name })
		if at < 0 {
			at = len(w.servers)
			w.servers = append(w.servers, &server{Store: spec, w: w, index: i, name: name,
				random: rand.New(rand.NewPCG(w.plan.Seed, uint64(i))), items: map[string]backends.Item{}, loads: map[load][]time.Duration{}})
		}
		all = append(all, w.servers[at])
	}

	return all
}

// serversAt returns the server of the plan's store at index, if there is one. For a local store, it
// returns host a's server.
func (w *world) serversAt(index int) []*server {
	all := w.serversOf("a")
	if index >= len(all) {
		return nil
	}
	return all[index : index+1]
}

func (w *world) log(who, format string, args ...any) {
	fmt.Fprintf(&w.trace, "%12.6f %-7s ", now().Seconds(), who)
	fmt.Fprintf(&w.trace, format, args...)
	w.trace.WriteByte('\n')
}

func (w *world) reach(what string) { w.reached[what]++ }

// play executes the plan, waits for the faults to end, and checks the rules.
func (w *world) play() {
	w.log("plan", "%s", literal(w.plan.withoutSteps()))
	w.pass(w.calmAt)

	w.log("judge", "the faults are over")
	switch {
	case !w.recovers():
	case w.plan.MixedTzdata:
		w.checkTzdata()
	case w.plan.Applies:
		w.checkExpectedTicks()
	case w.plan.Moves:
		w.checkMoves()
	case w.plan.Zones:
		w.checkZones()
	default:
		w.checkRuns()
		w.checkOrdinaryEvent()
		w.checkStores()
	}

	for _, p := range w.processes {
		p.die()
	}
	w.pass(time.Hour) // let the processes' goroutines exit
}

// pass runs the simulation for d.
func (w *world) pass(d time.Duration) { w.run(now()+d, func() bool { return false }) }

// settle runs the simulation until all processes have ended, and reports whether they did so within
// limit.
func (w *world) settle(limit time.Duration) bool {
	return w.run(now()+limit, func() bool { return w.living == 0 })
}

// keys returns the keys of all runs and commands.
func (w *world) keys() (all []string) {
	for _, r := range w.runs {
		all = append(all, r.keyNames()...)
	}
	for _, c := range w.commands {
		if !c.All {
			all = append(all, c.Key)
		}
	}

	slices.Sort(all)
	return slices.Compact(all)
}

// hosts returns one host for each distinct set of stores.
func (w *world) hosts() []string {
	all := []string{"a"}
	for _, p := range w.processes {
		if slices.ContainsFunc(w.plan.Stores, func(s Store) bool { return s.Local }) {
			all = append(all, p.host)
		}
	}

	slices.Sort(all)
	return slices.Compact(all)
}
