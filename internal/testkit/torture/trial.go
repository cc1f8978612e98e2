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
	lockrun       string // absolute path of the binary
	older         string // the previous release's binary, which a third of the hosts run; empty for none
	job           string
	seed          uint64
	grants        int           // the trial ends after this many jobs have started
	atMost        time.Duration // time limit of the trial
	workers       int
	longJobs      int // additional workers; see contendWithLongJobs
	faultPercent  int // percentage of runs that get a runFault
	failovers     int // percentage of runs that test a failover, and of those that unlock a worker
	ttls          []time.Duration
	timeout       time.Duration // --backend-timeout
	slack         time.Duration // added to time bounds to allow for a busy machine
	skew          time.Duration // a third of the clocks are this far ahead, and a third behind
	rules         []string      // if set, the trial ends once any of these is violated
	faultFilter   string        // inject only store faults whose name contains this
	crowded       bool          // increase contention by using fewer keys and longer jobs
	key           string        // if set, all runs use this key
	operatorDelay time.Duration // maximum delay between operator commands
}

// trial is the test of one store.
type trial struct {
	config
	t       testserver.TB
	cluster *cluster
	dir     string        // holds the jobs' claim and counter files
	silent  net.Listener  // simulates an unresponsive store
	stop    chan struct{} // closed when the trial ends

	mu       sync.Mutex // guards the fields below, and the contents of each run
	runs     []*run
	granted  int
	windows  []window
	stalls   []stall
	injected map[string]int // number of injected faults by name
	found    []violation    // violations found outside the checker

	history      []historyRecord // every record that lockrun history has printed
	wholeHistory bool            // history includes a complete read after the last run
}

// window is the period during which a store fault or an operator command was in progress.
type window struct {
	fault     string
	from, to  time.Duration // to is 0 while the fault lasts
	losesData bool          // the store may have lost acknowledged writes
	key       string        // the affected key; "" for all keys

	dropsHistory, dropsMarks bool // the operator deleted records or done-marks
}

func (w window) hits(key string) bool { return w.key == "" || w.key == key }

// stall records that a timer fired late because the machine was overloaded.
type stall struct{ at, by time.Duration }

// violation describes a broken rule.
type violation struct{ rule, what string }

// report is the result of a trial.
type report struct {
	seed       uint64
	took       time.Duration
	runs       int
	granted    int
	injected   map[string]int
	codes      map[string]int // number of runs by exit code
	exempted   map[string]int // number of allowed overlaps by cause
	violations []violation
}

func (r *report) String() string {
	text := fmt.Sprintf("%d runs, %d grants in %v, seed %d, %d violations\n", r.runs, r.granted, r.took.Round(time.Second), r.seed, len(r.violations))
	for i, counts := range []map[string]int{r.injected, r.codes, r.exempted} {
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
func runTrial(t testserver.TB, c config, s store) *report {
	t.Helper()
	dir, err := os.MkdirTemp("", "lockrun-torture-")
	if err != nil {
		t.Fatalf("%v", err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	tr := &trial{config: c, t: t, dir: dir, stop: make(chan struct{}), injected: map[string]int{}}
	tr.silent = tr.listenSilently()
	tr.skew = 5 * time.Hour
	tr.cluster = s.build(t, tr)
	tr.cluster.faults = append(tr.cluster.faults, tr.commonFaults(s.open)...)
	tr.cluster.trial = tr
	tr.init(tr.cluster.url)
	began := boottime.Now()
	r := &report{seed: tr.seed, codes: map[string]int{}}
	t.Cleanup(tr.killLeftovers)
	tr.runWorkload()
	tr.healAndVerify()
	tr.killLeftovers()
	k := tr.check()
	tr.mu.Lock() // a surviving process may still be sending reports
	defer tr.mu.Unlock()
	r.took, r.runs, r.granted, r.injected, r.exempted = boottime.Now()-began, len(tr.runs), tr.granted, tr.injected, k.exempted
	r.violations = slices.Concat(tr.found, k.found)
	for _, run := range k.runs {
		r.codes[fmt.Sprint(run.code)]++
	}
	return r
}

// runWorkload runs the workers and the operator, and injects store faults, until the trial ends.
func (tr *trial) runWorkload() {
	var all sync.WaitGroup
	for w := range tr.workers {
		all.Go(func() {
			for n := 0; tr.running(); n++ {
				tr.contend(tr.newPlan(w, n))
			}
		})
	}
	for w := range tr.longJobs {
		all.Go(func() { tr.contendWithLongJobs(rand.New(rand.NewPCG(tr.seed, 1<<61|uint64(w)))) })
	}
	over := make(chan struct{})
	all.Go(func() { tr.monitor(over) })
	all.Go(func() { tr.operate(rand.New(rand.NewPCG(tr.seed, 1<<62))) })
	// If injecting a fault fails, Fatalf unwinds this function, and the deferred calls stop the
	// other goroutines.
	defer all.Wait()
	defer close(over)
	for n := uint64(0); tr.running(); n++ {
		tr.injectStoreFault(rand.New(rand.NewPCG(tr.seed, n|1<<63)))
	}
}

func (tr *trial) running() bool { return tr.sleep(0) }

// sleep waits for d, and returns false if the trial ends first.
func (tr *trial) sleep(d time.Duration) bool { return sleepUnless(tr.stop, d) }

// sleepUnless waits for d, and returns false if done is closed first.
func sleepUnless(done <-chan struct{}, d time.Duration) bool {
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
func (tr *trial) monitor(over <-chan struct{}) {
	defer close(tr.stop)
	const every = 10 * time.Millisecond
	began := boottime.Now()
	for last, checked := began, began; sleepUnless(over, every); {
		now := boottime.Now()
		tr.mu.Lock()
		if by := now - last - every; by > every {
			tr.stalls = append(tr.stalls, stall{now, by})
		}
		last = now
		enough := tr.granted >= tr.grants || now-began > tr.atMost
		tr.mu.Unlock()
		if !enough && tr.rules != nil && now-checked > 2*time.Second {
			checked = now
			enough = slices.ContainsFunc(tr.check().found, func(v violation) bool { return slices.Contains(tr.rules, v.rule) })
		}
		if enough {
			return
		}
	}
}

// injectStoreFault waits for a random time, and then injects one random store fault.
// injection.length is up to twice the longest TTL, so some leases survive the fault and others
// expire.
func (tr *trial) injectStoreFault(r *rand.Rand) {
	all := slices.DeleteFunc(slices.Clone(tr.cluster.faults), func(f fault) bool { return !strings.Contains(f.name, tr.faultFilter) })
	if !tr.sleep(between(r, 200*time.Millisecond, 2500*time.Millisecond)) || len(all) == 0 {
		return
	}
	f, length := all[r.IntN(len(all))], between(r, 50*time.Millisecond, tr.ttls[len(tr.ttls)-1]*2)
	inj := &injection{Rand: r, length: length, key: tr.someKey(r), wait: func() { tr.sleep(length) }}

	w := window{fault: f.name, losesData: f.losesData}
	if f.oneKey {
		w.key = inj.key
	}
	tr.recordWindow(w, func() { f.do(inj) })
}

func (tr *trial) someKey(r *rand.Rand) string { return cmp.Or(tr.key, shared[r.IntN(len(shared))].key) }

// recordWindow calls do, and records w with the start and end times of the call.
func (tr *trial) recordWindow(w window, do func()) {
	tr.mu.Lock()
	w.from = boottime.Now()
	i := len(tr.windows)
	tr.windows = append(tr.windows, w)
	tr.injected[w.fault]++
	tr.mu.Unlock()

	do()

	tr.mu.Lock()
	defer tr.mu.Unlock()
	tr.windows[i].to = boottime.Now()
}

// healAndVerify ends all faults, checks that the busiest keys can still be acquired, and reads the
// complete history.
func (tr *trial) healAndVerify() {
	for _, heal := range tr.cluster.heals {
		heal()
	}
	for _, s := range shared[:4] {
		if out, err := tr.combinedOutput("--key", s.key, "--slots", fmt.Sprint(s.slots), "--ttl", "5s", "--wait", "1m", "--", "true"); err != nil {
			tr.violated("keys can be acquired after the faults end", fmt.Sprintf("%s: %v, %s", s.key, err, out))
		}
	}

	tr.timeout = time.Minute
	tr.wholeHistory = tr.readHistory()
	if !tr.wholeHistory {
		tr.violated(ruleHistory, "the history cannot be read after the faults end")
	}
}

func (tr *trial) violated(rule, what string) {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	tr.found = append(tr.found, violation{rule, what})
}

// combinedOutput runs lockrun against the store, and returns its stdout and stderr.
func (tr *trial) combinedOutput(args ...string) ([]byte, error) {
	return tr.command(args...).CombinedOutput()
}

func (tr *trial) command(args ...string) *exec.Cmd {
	cmd := exec.Command(tr.lockrun, args...)
	cmd.Env = tr.environ()
	return cmd
}

// init runs lockrun init, with a long timeout because newly started servers are slow.
func (tr *trial) init(url string) {
	for began := time.Now(); ; time.Sleep(200 * time.Millisecond) { // retry during a leader election
		out, err := tr.combinedOutput("init", "--backend", url, "--backend-timeout", "60s")
		if err == nil {
			return
		}
		if time.Since(began) > time.Minute {
			tr.t.Fatalf("lockrun init: %v: %s", err, out)
		}
	}
}

// killLeftovers kills any processes that a faulty lockrun has left behind. It recognises them by
// their working directory.
func (tr *trial) killLeftovers() {
	dirs, _ := filepath.Glob("/proc/[0-9]*/cwd")
	for _, name := range dirs {
		if dir, err := os.Readlink(name); err == nil && dir == tr.dir {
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
