package main

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/lockrun/lockrun/internal/sys/boottime"
	"github.com/lockrun/lockrun/internal/testkit/testserver"
)

// config holds the parameters of a trial.
type config struct {
	lockrun   string    // absolute path of the binary
	older     []release // releases that a third of the hosts run in rotation
	job       string
	seed      uint64
	grants    int           // the trial ends after this many jobs have started
	atMost    time.Duration // time limit of the trial
	workers   int
	longJobs  int // additional workers; see contendWithLongJobs
	harmed    int // percentage of runs that get a runFault
	failovers int // percentage of runs that test a failover
	ttls      []time.Duration
	timeout   time.Duration // --backend-timeout
	slack     time.Duration // added to time bounds to allow for a busy machine
	skew      time.Duration // a third of the clocks are this far ahead, and a third behind
	rules     []string      // if set, the trial ends once any of these is violated
	only      string        // inject only store faults whose name contains this
	crowded   bool          // increase contention by using fewer keys and longer jobs
	key       string        // if set, all runs use this key
	leisure   time.Duration // maximum delay between operator commands
}

// trial is the test of one store.
type game struct {
	config
	t      testserver.TB
	arena  *arena
	dir    string        // holds the jobs' claim and counter files
	silent net.Listener  // simulates an unresponsive store
	stop   chan struct{} // closed when the trial ends

	mu      sync.Mutex // guards the fields below, and the contents of each run
	runs    []*run
	granted int
	windows []window
	late    []delay
	done    map[string]int // number of injected faults by name
	found   []violation    // violations found outside the checker

	history      []shown // every record that lockrun history has printed
	wholeHistory bool    // history includes a complete read after the last run
}

// window is the period during which a store fault or an operator command was in progress.
type window struct {
	fault    string
	from, to time.Duration // to is 0 while the fault lasts
	forgets  bool          // the store may have lost acknowledged writes
	key      string        // the affected key; "" for all keys

	dropsHistory, dropsMarks bool // the operator deleted records or done-marks
}

func (w window) hits(key string) bool { return w.key == "" || w.key == key }

// stall records that a timer fired late because the machine was overloaded.
type delay struct{ at, by time.Duration }

// violation describes a broken rule.
type violation struct{ rule, what string }

// report is the result of a trial.
type report struct {
	seed       uint64
	took       time.Duration
	runs       int
	granted    int
	done       map[string]int
	codes      map[string]int // number of runs by exit code
	excused    map[string]int // number of allowed overlaps by cause
	violations []violation
}

func (r *report) String() string {
	text := fmt.Sprintf("%d runs, %d grants in %v, seed %d, %d violations\n", r.runs, r.granted, r.took.Round(time.Second), r.seed, len(r.violations))
	for i, counts := range []map[string]int{r.done, r.codes, r.excused} {
		text += "  " + []string{"injected faults", "exit codes", "allowed overlaps"}[i] + ":"
		for _, name := range sorted(counts) {
			text += fmt.Sprintf(" %s %d;", name, counts[name])
		}
		text += "\n"
	}
	for _, v := range r.violations[:min(len(r.violations), 20)] { // one bug can cause hundreds
		text += fmt.Sprintf("  VIOLATED %s: %s\n", v.rule, v.what)
	}
	return text
}

// runTrial tests one store.
func play(t testserver.TB, c config, s store) *report {
	t.Helper()
	dir, err := os.MkdirTemp("", "lockrun-torture-")
	if err != nil {
		t.Fatalf("%v", err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	g := &game{config: c, t: t, dir: dir, stop: make(chan struct{}), done: map[string]int{}}
	g.silent = g.listenSilently()
	g.skew = 5 * time.Hour
	g.arena = s.build(t, g)
	g.arena.faults = append(g.arena.faults, g.commonFaults(s.open)...)
	g.arena.g = g
	g.init(g.arena.url)
	began := boottime.Now()
	r := &report{seed: g.seed, codes: map[string]int{}}
	t.Cleanup(g.sweep)
	g.attack()
	g.calm()
	g.sweep()
	k := g.judge()
	g.mu.Lock() // a surviving process may still be sending reports
	defer g.mu.Unlock()
	r.took, r.runs, r.granted, r.done, r.excused = boottime.Now()-began, len(g.runs), g.granted, g.done, k.excused
	r.violations = slices.Concat(g.found, k.found)
	for _, run := range k.runs {
		r.codes[fmt.Sprint(run.code)]++
	}
	return r
}

// runWorkload runs the workers and the operator, and injects store faults, until the trial ends.
func (g *game) attack() {
	var all sync.WaitGroup
	for w := range g.workers {
		all.Go(func() {
			for n := 0; g.goesOn(); n++ {
				g.contend(g.newPlan(w, n))
			}
		})
	}
	for w := range g.longJobs {
		all.Go(func() { g.contendWithLongJobs(rand.New(rand.NewPCG(g.seed, 1<<61|uint64(w)))) })
	}
	over := make(chan struct{})
	all.Go(func() { g.watch(over) })
	all.Go(func() { g.operate(rand.New(rand.NewPCG(g.seed, 1<<62))) })
	// If injecting a fault fails, Fatalf unwinds this function, and the deferred calls stop the
	// other goroutines.
	defer all.Wait()
	defer close(over)
	for n := uint64(0); g.goesOn(); n++ {
		g.fault(rand.New(rand.NewPCG(g.seed, n|1<<63)))
	}
}

func (g *game) goesOn() bool { return g.rest(0) }

// sleep waits for d, and returns false if the trial ends first.
func (g *game) rest(d time.Duration) bool { return pause(g.stop, d) }

// sleepUnless waits for d, and returns false if done is closed first.
func pause(done <-chan struct{}, d time.Duration) bool {
	select {
	case <-done:
		return false
	default:
	}
	select {
	case <-done:
		return false
	case <-time.After(d):
		return true
	}
}

// monitor records the machine's stalls. It ends the trial when over is closed, a limit is reached,
// or one of config.rules is violated.
func (g *game) watch(over <-chan struct{}) {
	defer close(g.stop)
	const every = 10 * time.Millisecond
	began := boottime.Now()
	for last, judged := began, began; pause(over, every); {
		now := boottime.Now()
		g.mu.Lock()
		if by := now - last - every; by > every {
			g.late = append(g.late, delay{now, by})
		}
		last = now
		enough := g.granted >= g.grants || now-began > g.atMost
		g.mu.Unlock()
		if !enough && g.rules != nil && now-judged > 2*time.Second {
			judged = now
			enough = slices.ContainsFunc(g.judge().found, func(v violation) bool { return slices.Contains(g.rules, v.rule) })
		}
		if enough {
			return
		}
	}
}

// injectStoreFault waits for a random time, and then injects one random store fault.
// injection.length is up to twice the longest TTL, so some leases survive the fault and others
// expire.
func (g *game) fault(r *rand.Rand) {
	all := slices.DeleteFunc(slices.Clone(g.arena.faults), func(f fault) bool { return !strings.Contains(f.name, g.only) })
	if !g.rest(between(r, 200*time.Millisecond, 2500*time.Millisecond)) || len(all) == 0 {
		return
	}
	f, length := all[r.IntN(len(all))], between(r, 50*time.Millisecond, g.ttls[len(g.ttls)-1]*2)
	b := &blow{Rand: r, length: length, key: g.someKey(r), wait: func() { g.rest(length) }}

	w := window{fault: f.name, forgets: f.forgets}
	if f.oneKey {
		w.key = b.key
	}
	g.during(w, func() { f.do(b) })
}

func (g *game) someKey(r *rand.Rand) string { return cmp.Or(g.key, shared[r.IntN(len(shared))].key) }

// recordWindow calls do, and records w with the start and end times of the call.
func (g *game) during(w window, do func()) {
	g.mu.Lock()
	w.from = boottime.Now()
	i := len(g.windows)
	g.windows = append(g.windows, w)
	g.done[w.fault]++
	g.mu.Unlock()

	do()

	g.mu.Lock()
	defer g.mu.Unlock()
	g.windows[i].to = boottime.Now()
}

// healAndVerify ends all faults, checks that the busiest keys can still be acquired, and reads the
// complete history.
func (g *game) calm() {
	for _, heal := range g.arena.heals {
		heal()
	}
	for _, s := range shared[:4] {
		if out, err := g.ask("--key", s.key, "--slots", fmt.Sprint(s.slots), "--ttl", "5s", "--wait", "1m", "--", "true"); err != nil {
			g.violated("keys can be acquired after the faults end", fmt.Sprintf("%s: %v, %s", s.key, err, out))
		}
	}

	g.timeout = time.Minute
	g.wholeHistory = g.readHistory()
	if !g.wholeHistory {
		g.violated(ruleHistory, "the history cannot be read after the faults end")
	}
}

func (g *game) violated(rule, what string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.found = append(g.found, violation{rule, what})
}

// combinedOutput runs lockrun against the store, and returns its stdout and stderr.
func (g *game) ask(args ...string) ([]byte, error) { return g.command(args...).CombinedOutput() }

func (g *game) command(args ...string) *exec.Cmd {
	cmd := exec.Command(g.lockrun, args...)
	cmd.Env = g.environ()
	return cmd
}

// init runs lockrun init, with a long timeout because newly started servers are slow.
func (g *game) init(url string) {
	for began := time.Now(); ; time.Sleep(200 * time.Millisecond) { // retry during a leader election
		out, err := g.ask("init", "--backend", url, "--backend-timeout", "60s")
		if err == nil {
			return
		}
		if time.Since(began) > time.Minute {
			g.t.Fatalf("lockrun init: %v: %s", err, out)
		}
	}
}

// killLeftovers kills any processes that a faulty lockrun has left behind. It recognises them by
// their working directory.
func (g *game) sweep() {
	dirs, _ := filepath.Glob("/proc/[0-9]*/cwd")
	for _, name := range dirs {
		if dir, err := os.Readlink(name); err == nil && dir == g.dir {
			var pid int
			_, _ = fmt.Sscanf(name, "/proc/%d/", &pid)
			if p, err := os.FindProcess(pid); err == nil {
				_ = p.Kill()
			}
		}
	}
}

func sorted[T any](m map[string]T) []string {
	return slices.Sorted(maps.Keys(m))
}
