package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"
)

// skipped is lockrun's exit code if the key is held.
const skipped = 75

// processGoals prints the rows for the host resources that lockrun uses.
func (b *bench) processGoals() {
	b.row("processes that a skip starts", func(t tb) string {
		n := processesOfASkip(t, b.lockrun)
		return cells(fmt.Sprint(n), "", "", goal("none", n == 0))
	})

	b.row("page faults of a run on SQLite", func(t tb) string {
		n := pageFaults(t, b.runs/5, lockrunOn(t, b.lockrun, storeURL(t, "SQLite")))
		return cells(fmt.Sprint(n), "", "", goal("at most 1850", n <= 1850))
	})

	b.row("CPU time of a 1.5 s job with 300 idle processes on the host, against none", func(t tb) string {
		run := timed(t, lockrunOn(t, b.lockrun, storeURL(t, "SQLite")).around("/bin/sleep", "1.5"), 1, 0)
		alone := processorTime(t, run)

		return compareCells(b.handovers, withIdleProcesses(t, 300, alone), alone, 1.2)
	})
}

func wholeRun(t tb, wrap wrapper) sampler { return timed(t, wrap.around("/bin/true"), 1, 0) }

// processesOfASkip counts the programs that a skipped run executes, excluding lockrun itself.
func processesOfASkip(t tb, program string) int {
	need(t, "strace")
	wrap := lockrunOn(t, program, storeURL(t, "SQLite"))
	hold(t, wrap)

	trace := filepath.Join(tempDir(t), "trace")
	traced := append(wrapper{"strace", "-f", "-o", trace, "-e", "trace=execve"}, wrap...)
	timed(t, traced.around("/bin/true"), 1, skipped)()

	calls, err := os.ReadFile(trace)
	must(t, err)

	return strings.Count(string(calls), "execve(") - 1
}

// pageFaults returns the median number of page faults per run. Unlike elapsed time, this count does
// not depend on the machine's load.
func pageFaults(t tb, runs int, wrap wrapper) int64 {
	run := wholeRun(t, wrap)

	var counts []int64
	for range runs {
		counts = append(counts, usageOf(t, run).faults)
	}
	return median(counts)
}

// processorTime returns a sampler that measures run's CPU time instead of its elapsed time.
func processorTime(t tb, run sampler) sampler {
	return func() time.Duration { return usageOf(t, run).time }
}

// withIdleProcesses returns a sampler that calls sample while n other processes sleep.
func withIdleProcesses(t tb, n int, sample sampler) sampler {
	idle := newCommand(t, []string{"/bin/sleep", "600"})

	return func() time.Duration {
		idle.start(n)
		defer idle.kill()

		time.Sleep(200 * time.Millisecond) // let all of them start
		return sample()
	}
}

// usage is the CPU time and page faults of a set of processes.
type usage struct {
	time   time.Duration
	faults int64
}

// usageOf returns the resource usage of all processes of one run. It makes this program a
// subreaper, so that helpers that outlive lockrun are included.
func usageOf(t tb, run sampler) usage {
	must(t, adoptOrphans(1))
	defer adoptOrphans(0)

	before := usageOfChildren(t)
	run()
	time.Sleep(20 * time.Millisecond)
	after := usageOfChildren(t)

	return usage{time: after.time - before.time, faults: after.faults - before.faults}
}

// usageOfChildren reaps all exited children, and returns the total usage of every child reaped so
// far.
func usageOfChildren(t tb) usage {
	for pid := 1; pid > 0; {
		pid, _ = syscall.Wait4(-1, nil, syscall.WNOHANG, nil)
	}

	var sum syscall.Rusage
	must(t, syscall.Getrusage(syscall.RUSAGE_CHILDREN, &sum))

	return usage{time: time.Duration(sum.Utime.Nano() + sum.Stime.Nano()), faults: int64(sum.Minflt + sum.Majflt)}
}
