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

// config is what a game is played with.
type config struct {
	lockrun   string    // programs, as absolute paths
	older     []release // which a third of the hosts run in turn
	job       string
	seed      uint64
	grants    int           // jobs to start before the game ends
	atMost    time.Duration // how long it may last
	workers   int
	longJobs  int // additional workers; see contendWithLongJobs
	harmed    int // of a hundred runs
	failovers int // likewise
	ttls      []time.Duration
	timeout   time.Duration // --backend-timeout
	slack     time.Duration // what a busy machine may add to any bound
	skew      time.Duration // a third of the hosts have a clock that is this far ahead, and a third one that is behind
	rules     []string      // the game ends when one of them is found broken; none: it goes on
	only      string        // faults of the store whose name holds this; "": all
	crowded   bool          // more of the runs contend for the first few keys
	key       string        // all runs contend for this one; "": no
	leisure   time.Duration // the longest time between two commands of the operator
}

// game is one store under torture.
type game struct {
	config
	t      testserver.TB
	arena  *arena
	dir    string        // of the claims and counters of jobs
	silent net.Listener  // a store that is down
	stop   chan struct{} // closed at the end

	mu      sync.Mutex // guards all below, and the runs
	runs    []*run
	granted int
	windows []window
	late    []delay
	done    map[string]int // to runs and to the store
	found   []violation    // while playing

	history      []shown // all that lockrun history has shown
	wholeHistory bool    // it includes a complete reading after the last run
}

// window is a time in which something was wrong with the store.
type window struct {
	fault    string
	from, to time.Duration // to is 0 while it lasts
	forgets  bool          // the store may have forgotten what it had acknowledged
	key      string        // the only one that it concerns; "": all

	dropsHistory, dropsMarks bool // an operator has asked for that
}

func (w window) hits(key string) bool { return w.key == "" || w.key == key }

// delay records that this machine was too busy to run what was due.
type delay struct{ at, by time.Duration }

// violation is a promise that was broken.
type violation struct{ rule, what string }

// report is what a game came to.
type report struct {
	seed       uint64
	took       time.Duration
	runs       int
	granted    int
	done       map[string]int
	codes      map[string]int // how many runs had this exit code
	excused    map[string]int // overlaps that the contract allows for, by their cause
	violations []violation
}

func (r *report) String() string {
	text := fmt.Sprintf("%d runs, %d grants in %v, seed %d, %d broken promises\n", r.runs, r.granted, r.took.Round(time.Second), r.seed, len(r.violations))
	for i, counts := range []map[string]int{r.done, r.codes, r.excused} {
		text += "  " + []string{"done to runs and to the store", "exit codes", "overlaps that are allowed for"}[i] + ":"
		for _, name := range sorted(counts) {
			text += fmt.Sprintf(" %s %d;", name, counts[name])
		}
		text += "\n"
	}
	for _, v := range r.violations[:min(len(r.violations), 20)] { // there may be hundreds with one cause
		text += fmt.Sprintf("  VIOLATED %s: %s\n", v.rule, v.what)
	}
	return text
}

// play tortures one store.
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
	g.mu.Lock() // somebody may have survived the sweep
	defer g.mu.Unlock()
	r.took, r.runs, r.granted, r.done, r.excused = boottime.Now()-began, len(g.runs), g.granted, g.done, k.excused
	r.violations = slices.Concat(g.found, k.found)
	for _, run := range k.runs {
		r.codes[fmt.Sprint(run.code)]++
	}
	return r
}

// attack lets workers contend and faults happen, until there have been enough grants.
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
	// A server that cannot be brought to fail ends this function, and the others are not to go on without it.
	defer all.Wait()
	defer close(over)
	for n := uint64(0); g.goesOn(); n++ {
		g.fault(rand.New(rand.NewPCG(g.seed, n|1<<63)))
	}
}

func (g *game) goesOn() bool { return g.rest(0) }

// rest waits, and reports whether the game goes on.
func (g *game) rest(d time.Duration) bool { return pause(g.stop, d) }

// pause waits, and reports whether it did so to the end.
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

// watch ends the game, and notes when the machine is late.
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

// fault does one thing to the store, after a while.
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

// during notes from when to when do was at work.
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

// calm ends all faults, checks that each key can be had, and reads the history.
func (g *game) calm() {
	for _, heal := range g.arena.heals {
		heal()
	}
	for _, s := range shared[:4] {
		if out, err := g.ask("--key", s.key, "--slots", fmt.Sprint(s.slots), "--ttl", "5s", "--wait", "1m", "--", "true"); err != nil {
			g.violated("keys can be had afterwards", fmt.Sprintf("%s: %v, %s", s.key, err, out))
		}
	}

	g.timeout = time.Minute
	g.wholeHistory = g.readHistory()
	if !g.wholeHistory {
		g.violated(ruleHistory, "it cannot be read afterwards")
	}
}

func (g *game) violated(rule, what string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.found = append(g.found, violation{rule, what})
}

// ask runs one command of lockrun against the store.
func (g *game) ask(args ...string) ([]byte, error) { return g.command(args...).CombinedOutput() }

func (g *game) command(args ...string) *exec.Cmd {
	cmd := exec.Command(g.lockrun, args...)
	cmd.Env = g.environ()
	return cmd
}

// init creates what a store needs once. Servers that have just been started are slow.
func (g *game) init(url string) {
	for began := time.Now(); ; time.Sleep(200 * time.Millisecond) { // servers may still elect a leader
		out, err := g.ask("init", "--backend", url, "--backend-timeout", "60s")
		if err == nil {
			return
		}
		if time.Since(began) > time.Minute {
			g.t.Fatalf("lockrun init: %v: %s", err, out)
		}
	}
}

// sweep ends what a broken lockrun has left: jobs are in the game's folder.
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
