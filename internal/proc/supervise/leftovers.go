//go:build unix

package supervise

import (
	"fmt"
	"slices"
	"time"
)

// This file decides which of the processes that have outlived the command are workers. It only
// looks at snapshots, which snapshot.go takes.

const (
	// daemonAge is the age from which a process that looks like a daemon is believed to be one. A
	// worker's short steps look the same if they run under su or are setgid.
	daemonAge = 2 * time.Second

	// timerLength is the shortest sleep that counts as a timer rather than as a delay between items.
	timerLength = time.Minute
)

// passivePrograms do no work of their own. Scripts leave them behind as timers and log filters.
var passivePrograms = []string{"sleep", "tail", "tee", "cat", "logger"}

// leftover is a snapshot of a process that has outlived the command.
type leftover struct {
	pid, parent int
	name        string
	age         time.Duration

	nohup      bool // it ignores SIGHUP, although lockrun does not
	daemonlike bool // it has its own session, listens on a socket, or cannot be inspected

	sleeps  time.Duration // the argument of sleep; 0 for other programs
	input   string        // its stdin, if that is a pipe to which a leftover writes
	outputs [2]string     // its stdout and stderr
}

func (p leftover) String() string {
	if p.name == "" {
		return "a process"
	}
	return fmt.Sprintf("%q (PID %d)", p.name, p.pid)
}

// workersAmong returns the leftovers that continue the job. It returns none if there is a daemon,
// because the others could be that daemon's helpers.
//
// An ignored SIGHUP counts at any age, because some programs, such as Node.js, soon reset it.
func workersAmong(left []leftover) (workers []leftover) {
	idle := readersOfSleep(left)

	for _, p := range left {
		switch {
		case p.nohup, p.daemonlike && p.age >= daemonAge:
			return nil
		case !p.daemonlike && !idle[p.pid] && !slices.Contains(passivePrograms, p.name):
			workers = append(workers, p)
		}
	}
	return workers
}

// readersOfSleep returns the PIDs of the leftovers that read the output of a sleep, through one or
// more pipes. They are log filters, which cannot exit until the sleep closes the pipe.
func readersOfSleep(left []leftover) map[int]bool {
	readers := map[int]bool{}

	writers := slices.DeleteFunc(slices.Clone(left), func(p leftover) bool { return p.name != "sleep" })
	for i := 0; i < len(writers); i++ {
		for _, p := range left {
			if p.input != "" && !readers[p.pid] && slices.Contains(writers[i].outputs[:], p.input) {
				readers[p.pid], writers = true, append(writers, p)
			}
		}
	}
	return readers
}

// areTimers reports whether each of the workers only waits for a long sleep, like the subshell in
// `(sleep 600; kill $$) &`.
func areTimers(workers, left []leftover) bool {
	children := map[int][]leftover{}
	for _, p := range left {
		children[p.parent] = append(children[p.parent], p)
	}

	return !slices.ContainsFunc(workers, func(w leftover) bool {
		own := children[w.pid]
		return len(own) != 1 || own[0].sleeps < timerLength
	})
}

// mainWorker returns the worker to name in a message. It avoids a log filter, which only stays
// because another process writes to it.
func mainWorker(workers []leftover) leftover {
	return workers[max(0, slices.IndexFunc(workers, func(w leftover) bool { return w.input == "" }))]
}
