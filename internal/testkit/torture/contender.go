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
	n       int
	began   time.Duration // just before lockrun was started
	ended   time.Duration // when lockrun was reaped; 0 until then
	gone    time.Duration // when the last process of its tree exited; 0 until then
	code    int           // exit code, or 128+N if killed by signal N
	stderr  string
	applied appliedFault // the fault that was injected, if any
	job     *jobReport   // nil if the job did not start

	stopped time.Duration // when lockrun stop reported that the job had exited, or 0
}

// appliedFault records a fault that was injected into a run, and when it began and ended.
type appliedFault struct {
	kind     string
	from, to time.Duration // to is 0 while the fault lasts
}

// jobReport holds what a job has reported on its stdout.
type jobReport struct {
	pid      int
	token    int64
	slot     string
	start    time.Duration
	seen     time.Duration // time of the job's latest progress report
	wrote    int64         // the counter value that the job wrote, or 0
	wroteAt  time.Duration
	overlaps []overlap
}

// overlap records that a job found one of its claim files locked by another job.
type overlap struct {
	other int           // number of the run that held the file lock
	until time.Duration // when the file lock became free; 0 if the job never saw that
}

// contend starts one lockrun, injects the planned fault, and waits until all its processes have
// exited.
func (tr *trial) contend(p plan) {
	tr.prepareFailover(&p)

	tr.mu.Lock()
	r := &run{plan: p, n: len(tr.runs) + 1, began: boottime.Now()}
	tr.runs = append(tr.runs, r)
	tr.mu.Unlock()
	read, write, err := os.Pipe()
	if err != nil {
		panic(err)
	}
	defer read.Close()
	stderr, err := os.CreateTemp(tr.dir, "stderr-") // leftover processes would keep a pipe open
	if err != nil {
		panic(err)
	}
	defer stderr.Close()
	cmd := exec.Command(tr.program(r), tr.args(r)...)
	cmd.Env, cmd.Dir, cmd.Stdout, cmd.Stderr = append(tr.environ(), "WRONG_CLOCK="+p.clock.String()), tr.dir, write, stderr
	if p.liveOutput {
		bypassCapture(cmd, write)
	}
	err = testserver.StartCommand(cmd)
	write.Close()
	if err != nil {
		panic(err)
	}
	began, gone, ended := make(chan int, 1), make(chan struct{}), make(chan struct{})
	go func() { defer close(gone); tr.readReports(r, read, began) }()
	var injecting sync.WaitGroup
	injecting.Go(func() { tr.injectRunFault(r, cmd.Process, began, ended) })

	longest := p.wait + 2*p.ttl + p.fault.length + p.fault.after + 3*tr.timeout + tr.slack + 30*time.Second
	if slices.Contains(p.options, "--standby") {
		longest += 2 * time.Minute // such a run may retry its result report for this long
	}

	hung := time.AfterFunc(longest, func() {
		output, _ := os.ReadFile(stderr.Name())
		tr.violated("lockrun terminates", fmt.Sprintf("%+v, stderr %q", r.plan, output))
		_ = cmd.Process.Kill()
	})
	_ = cmd.Wait()
	hung.Stop()
	reaped := boottime.Now()
	close(ended)
	injecting.Wait()

	tr.mu.Lock()
	r.ended = boottime.Now()
	if p.fault.kind == failover || p.fault.kind == unlockWorker { // the injection above also waited for the successor
		r.ended = reaped
	}
	status := cmd.ProcessState.Sys().(syscall.WaitStatus)
	if r.code = status.ExitStatus(); status.Signaled() {
		r.code = 128 + int(status.Signal())
	}
	output, _ := os.ReadFile(stderr.Name())
	r.stderr = string(bytes.TrimSpace(output))
	tr.mu.Unlock()
	_ = os.Remove(stderr.Name())
	sleepUnless(gone, killBound+tr.slack) // the checker reports any process that survives longer
}

func (tr *trial) program(r *run) string {
	return cmp.Or(r.older, tr.lockrun)
}

func (tr *trial) isLockrun(program string) bool {
	return program == tr.lockrun || (tr.older != "" && program == tr.older)
}

func (tr *trial) args(r *run) []string {
	args := []string{"--key", r.key, "--holder", r.holder(), "--ttl", r.ttl.String(), "--slots", fmt.Sprint(r.slots), "--wait", r.wait.String()}
	args = append(args, r.options...)

	if r.fault.kind != outageAtRelease {
		args = append(args, "--backend-timeout", tr.timeout.String())
	}
	if r.mode != "script" && r.mode != "worker" {
		args = append(args, "--descendants", "kill")
	}
	if r.key == severalStores {
		args = append(args, "-b", fmt.Sprintf("sqlite://%s/host-%d.db", tr.dir, r.host), "-b", tr.cluster.url)
	}
	// Half of these runs use a different main store (see below), so the fallback must also be a
	// --record store, which is shared regardless of the main store.
	if r.key == withFallback {
		fallback := "sqlite://" + tr.dir + "/fallback.db"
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
	return append(args, tr.job, fmt.Sprint(r.n), r.work.String(), r.mode, fmt.Sprint(r.slots))
}

// environ returns the environment for lockrun, which selects the store under test and omits the
// caller's lockrun settings.
func (tr *trial) environ() []string {
	env := slices.DeleteFunc(os.Environ(), func(kv string) bool { return strings.HasPrefix(kv, "LOCKRUN_") || strings.HasPrefix(kv, "XDG_") })
	return append(env, "LOCKRUN_BACKEND="+tr.cluster.url, "XDG_CONFIG_HOME="+tr.dir, "LOCKRUN_HISTORY_KEEP=100000")
}

// readReports reads a job's reports until all processes of the run have exited. It sends the job's
// pid to began when the job starts.
func (tr *trial) readReports(r *run, from io.Reader, began chan<- int) {
	for lines := bufio.NewScanner(from); lines.Scan(); {
		tr.mu.Lock()
		if r.parseLine(lines.Text()) {
			tr.granted++
			began <- r.job.pid
		}
		tr.mu.Unlock()
	}
	tr.mu.Lock()
	defer tr.mu.Unlock()
	r.gone = boottime.Now()
}

// parseLine records one line of the job's output, and reports whether it was the start line. The
// format is described in job/main.go.
func (r *run) parseLine(line string) (first bool) {
	kind, rest, _ := strings.Cut(line, " ")
	if kind == "S" {
		r.job = &jobReport{}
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
		var m overlap
		_, _ = fmt.Sscan(rest, &m.other)
		j.overlaps = append(j.overlaps, m)
	case kind == "o":
		var at time.Duration
		var other int
		_, _ = fmt.Sscan(rest, &at, &other)
		for i := range j.overlaps {
			if j.overlaps[i].other == other {
				j.overlaps[i].until = at
			}
		}
	}
	return false
}

// injectRunFault injects r's planned fault. It waits for the job to start, except for a signal
// storm.
func (tr *trial) injectRunFault(r *run, lockrun *os.Process, began <-chan int, ended <-chan struct{}) {
	f := r.plan.fault
	if f.kind == "" {
		return
	}
	job := lockrun
	if f.kind != storm {
		select {
		case pid := <-began:
			job, _ = os.FindProcess(pid) // uses a pidfd, so pid reuse is harmless
		case <-ended:
			return
		}
	}
	if f.kind != failover && !sleepUnless(ended, f.after) {
		return
	}
	tr.mu.Lock()
	r.applied = appliedFault{kind: f.kind, from: boottime.Now()}
	tr.injected[f.kind]++
	tr.mu.Unlock()
	switch f.kind {
	case killRun, freezeRun:
		killOrFreeze(f, ended, lockrun)
	case killJob, freezeJob:
		killOrFreeze(f, ended, job)
	case killBoth, freezeBoth:
		killOrFreeze(f, ended, lockrun, job)
	case killGuard:
		killOrFreeze(f, ended, tr.guards(lockrun.Pid)...)
	case freezeTree: // like a paused container: no process can kill the job
		_ = lockrun.Signal(syscall.SIGSTOP) // first, so that it starts no more helpers
		killOrFreeze(f, ended, append(tr.guards(lockrun.Pid), lockrun, job)...)
	case failover:
		tr.failOver(r, lockrun)
	case unlockWorker:
		tr.unlockWorker(r)
	case askToStop:
		tr.askToStop(r)
	case outageAtRelease:
		tr.cluster.outage(f.length)
	case storm:
		for _, s := range []syscall.Signal{syscall.SIGTERM, syscall.SIGINT, syscall.SIGHUP, syscall.SIGTERM} {
			_ = lockrun.Signal(s)
			sleepUnless(ended, 5*time.Millisecond)
		}
	}
	tr.mu.Lock()
	defer tr.mu.Unlock()
	r.applied.to = boottime.Now()
}

func (tr *trial) askToStop(r *run) {
	if r.job.token == 0 { // the run is using the fallback store
		return
	}

	if _, stopped := tr.runCommand("stop", r.key, "--token", fmt.Sprint(r.job.token), "--wait", "20s"); stopped {
		tr.mu.Lock()
		defer tr.mu.Unlock()
		r.stopped = boottime.Now()
	}
}

// killOrFreeze kills the processes or suspends them temporarily, depending on the kind of fault. It
// ignores errors, because a process may already have exited.
func killOrFreeze(f runFault, ended <-chan struct{}, all ...*os.Process) {
	if strings.HasPrefix(f.kind, "kill") {
		for _, p := range all {
			_ = p.Kill()
		}
		return
	}
	for _, p := range all {
		_ = p.Signal(syscall.SIGSTOP)
	}
	sleepUnless(ended, f.length)
	for _, p := range all {
		_ = p.Signal(syscall.SIGCONT)
	}
}

// guards returns those children of the given lockrun process that are running a lockrun binary.
func (tr *trial) guards(of int) (all []*os.Process) {
	lists, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/children", of))
	for _, list := range lists {
		pids, _ := os.ReadFile(list)
		for _, pid := range strings.Fields(string(pids)) {
			if exe, _ := os.Readlink("/proc/" + pid + "/exe"); tr.isLockrun(exe) {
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
