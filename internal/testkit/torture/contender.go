package main

import (
	"bufio"
	"bytes"
	"cmp"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/lockrun/lockrun/internal/sys/boottime"
	"github.com/lockrun/lockrun/internal/testkit/testserver"
)

// run records one lockrun invocation, as observed by the harness and the job. It is guarded by
// trial.mu. All times are on the boot clock.
type run struct {
	plan
	n      int
	began  time.Duration // just before lockrun was started
	ended  time.Duration // when lockrun was reaped; 0 until then
	gone   time.Duration // when the last process of its tree exited; 0 until then
	code   int           // exit code, or 128+N if killed by signal N
	stderr string
	act    act   // the fault that was injected, if any
	job    *life // nil if the job did not start

	stopped time.Duration // when lockrun stop reported that the job had exited, or 0
}

// appliedFault records a fault that was injected into a run, and when it began and ended.
type act struct {
	kind     string
	from, to time.Duration // to is 0 while the fault lasts
}

// jobReport holds what a job has reported on its stdout.
type life struct {
	pid     int
	token   int64
	slot    string
	start   time.Duration
	seen    time.Duration // time of the job's latest progress report
	wrote   int64         // the counter value that the job wrote, or 0
	wroteAt time.Duration
	met     []meeting
}

// overlap records that a job found one of its claim files locked by another job.
type meeting struct {
	other int           // number of the run that held the file lock
	until time.Duration // when the file lock became free; 0 if the job never saw that
}

// contend starts one lockrun, injects the planned fault, and waits until all its processes have
// exited.
func (g *game) contend(p plan) {
	g.prepareFailover(&p)

	g.mu.Lock()
	r := &run{plan: p, n: len(g.runs) + 1, began: boottime.Now()}
	g.runs = append(g.runs, r)
	g.mu.Unlock()
	read, write, err := os.Pipe()
	if err != nil {
		panic(err)
	}
	defer read.Close()
	stderr, err := os.CreateTemp(g.dir, "stderr-") // leftover processes would keep a pipe open
	if err != nil {
		panic(err)
	}
	defer stderr.Close()
	cmd := exec.Command(g.program(r), g.args(r)...)
	cmd.Env, cmd.Dir, cmd.Stdout, cmd.Stderr = append(g.environ(), "WRONG_CLOCK="+p.clock.String()), g.dir, write, stderr
	if p.liveOutput {
		bypassCapture(cmd, write)
	}
	err = testserver.StartCommand(cmd)
	write.Close()
	if err != nil {
		panic(err)
	}
	began, gone, ended := make(chan int, 1), make(chan struct{}), make(chan struct{})
	go func() { defer close(gone); g.listen(r, read, began) }()
	var harming sync.WaitGroup
	harming.Go(func() { g.harm(r, cmd.Process, began, ended) })

	longest := p.wait + 2*p.ttl + p.harm.length + p.harm.after + 3*g.timeout + g.slack + 30*time.Second
	if slices.Contains(p.options, "--standby") {
		longest += 2 * time.Minute // such a run may retry its result report for this long
	}

	hung := time.AfterFunc(longest, func() {
		said, _ := os.ReadFile(stderr.Name())
		g.violated("lockrun terminates", fmt.Sprintf("%+v, stderr %q", r.plan, said))
		_ = cmd.Process.Kill()
	})
	_ = cmd.Wait()
	hung.Stop()
	reaped := boottime.Now()
	close(ended)
	harming.Wait()

	g.mu.Lock()
	r.ended = boottime.Now()
	if p.harm.kind == failover { // the injection above also waited for the successor
		r.ended = reaped
	}
	status := cmd.ProcessState.Sys().(syscall.WaitStatus)
	if r.code = status.ExitStatus(); status.Signaled() {
		r.code = 128 + int(status.Signal())
	}
	said, _ := os.ReadFile(stderr.Name())
	r.stderr = string(bytes.TrimSpace(said))
	g.mu.Unlock()
	_ = os.Remove(stderr.Name())
	pause(gone, killBound+g.slack) // the checker reports any process that survives longer
}

func (g *game) program(r *run) string {
	return cmp.Or(r.older.program, g.lockrun)
}

func (g *game) isLockrun(program string) bool {
	return program == g.lockrun || slices.ContainsFunc(g.older, func(r release) bool { return r.program == program })
}

func (g *game) args(r *run) []string {
	args := []string{"--key", r.key, "--holder", r.holder(), "--ttl", r.ttl.String(), "--slots", fmt.Sprint(r.slots), "--wait", r.wait.String()}
	args = append(args, r.options...)

	if r.harm.kind != outageAtRelease {
		args = append(args, "--backend-timeout", g.timeout.String())
	}
	if r.mode != "script" {
		args = append(args, "--descendants", "kill")
	}
	if r.key == severalStores {
		args = append(args, "-b", fmt.Sprintf("sqlite://%s/host-%d.db", g.dir, r.host), "-b", g.arena.url)
	}
	// Half of these runs use a different main store (see below), so the fallback must also be a
	// --record store, which is shared regardless of the main store.
	if r.key == withFallback {
		fallback := "sqlite://" + g.dir + "/fallback.db"
		args = append(args, "--on-unavailable", "fallback", "--fallback", fallback, "--record", fallback)
	}
	if r.key == withFallback && r.host%2 == 0 {
		args = append(args, "-b", "sqlite:///dev/null/down.db")
	}
	if r.runID != "" {
		args = append(args, "--run-id", r.runID)
	}
	if r.timeout > 0 {
		args = append(args, "--timeout", r.timeout.String())
	}
	if r.liveOutput {
		args = slices.Concat(args, []string{"--live-output", "--"}, liveOutputWrapper)
	} else {
		args = append(args, "--")
	}
	return append(args, g.job, fmt.Sprint(r.n), r.work.String(), r.mode, fmt.Sprint(r.slots))
}

// environ returns the environment for lockrun, which selects the store under test and omits the
// caller's lockrun settings.
func (g *game) environ() []string {
	env := slices.DeleteFunc(os.Environ(), func(kv string) bool { return strings.HasPrefix(kv, "LOCKRUN_") || strings.HasPrefix(kv, "XDG_") })
	return append(env, "LOCKRUN_BACKEND="+g.arena.url, "XDG_CONFIG_HOME="+g.dir, "LOCKRUN_HISTORY_KEEP=100000")
}

// readReports reads a job's reports until all processes of the run have exited. It sends the job's
// pid to began when the job starts.
func (g *game) listen(r *run, from io.Reader, began chan<- int) {
	for lines := bufio.NewScanner(from); lines.Scan(); {
		g.mu.Lock()
		if r.hear(lines.Text()) {
			g.granted++
			began <- r.job.pid
		}
		g.mu.Unlock()
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	r.gone = boottime.Now()
}

// parseLine records one line of the job's output, and reports whether it was the start line. The
// format is described in job/main.go.
func (r *run) hear(line string) (first bool) {
	kind, rest, _ := strings.Cut(line, " ")
	if kind == "S" {
		r.job = &life{}
		_, _ = fmt.Sscan(rest, &r.job.start, &r.job.pid, &r.job.token, &r.job.slot)
		r.job.seen = r.job.start
		return true
	}
	switch j := r.job; {
	case j == nil:
	case kind == "B":
		_, _ = fmt.Sscan(rest, &j.seen)
	case kind == "W":
		_, _ = fmt.Sscan(rest, &j.wroteAt, &j.wrote)
		j.seen = j.wroteAt
	case kind == "O":
		var m meeting
		_, _ = fmt.Sscan(rest, &m.other)
		j.met = append(j.met, m)
	case kind == "o":
		var at time.Duration
		var other int
		_, _ = fmt.Sscan(rest, &at, &other)
		for i := range j.met {
			if j.met[i].other == other {
				j.met[i].until = at
			}
		}
	}
	return false
}

// injectRunFault injects r's planned fault. It waits for the job to start, except for a signal
// storm.
func (g *game) harm(r *run, lockrun *os.Process, began <-chan int, ended <-chan struct{}) {
	h := r.plan.harm
	if h.kind == "" {
		return
	}
	job := lockrun
	if h.kind != storm {
		select {
		case pid := <-began:
			job, _ = os.FindProcess(pid) // uses a pidfd, so pid reuse is harmless
		case <-ended:
			return
		}
	}
	if h.kind != failover && !pause(ended, h.after) {
		return
	}
	g.mu.Lock()
	r.act = act{kind: h.kind, from: boottime.Now()}
	g.done[h.kind]++
	g.mu.Unlock()
	switch h.kind {
	case killRun, stopRun:
		strike(h, ended, lockrun)
	case killJob, stopJob:
		strike(h, ended, job)
	case killBoth, stopBoth:
		strike(h, ended, lockrun, job)
	case killGuard:
		strike(h, ended, g.guards(lockrun.Pid)...)
	case freezeTree: // like a paused container: no process can kill the job
		_ = lockrun.Signal(syscall.SIGSTOP) // first, so that it starts no more helpers
		strike(h, ended, append(g.guards(lockrun.Pid), lockrun, job)...)
	case failover:
		g.failOver(r, lockrun)
	case askToStop:
		g.askToStop(r)
	case outageAtRelease:
		g.arena.outage(h.length)
	case storm:
		for _, s := range []syscall.Signal{syscall.SIGTERM, syscall.SIGINT, syscall.SIGHUP, syscall.SIGTERM} {
			_ = lockrun.Signal(s)
			pause(ended, 5*time.Millisecond)
		}
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	r.act.to = boottime.Now()
}

func (g *game) askToStop(r *run) {
	if r.job.token == 0 { // the run is using the fallback store
		return
	}

	if _, stopped := g.order("stop", r.key, "--token", fmt.Sprint(r.job.token), "--wait", "20s"); stopped {
		g.mu.Lock()
		defer g.mu.Unlock()
		r.stopped = boottime.Now()
	}
}

// killOrFreeze kills the processes or suspends them temporarily, depending on the kind of fault. It
// ignores errors, because a process may already have exited.
func strike(h harm, ended <-chan struct{}, all ...*os.Process) {
	if strings.HasPrefix(h.kind, "kill") {
		for _, p := range all {
			_ = p.Kill()
		}
		return
	}
	for _, p := range all {
		_ = p.Signal(syscall.SIGSTOP)
	}
	pause(ended, h.length)
	for _, p := range all {
		_ = p.Signal(syscall.SIGCONT)
	}
}

// guards returns those children of the given lockrun process that are running a lockrun binary.
func (g *game) guards(of int) (all []*os.Process) {
	lists, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/children", of))
	for _, list := range lists {
		pids, _ := os.ReadFile(list)
		for _, pid := range strings.Fields(string(pids)) {
			if exe, _ := os.Readlink("/proc/" + pid + "/exe"); g.isLockrun(exe) {
				var n int
				_, _ = fmt.Sscan(pid, &n)
				if p, err := os.FindProcess(n); err == nil {
					all = append(all, p)
				}
			}
		}
	}
	return all
}
