//go:build unix

package supervise

import (
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/lockrun/lockrun/internal/proc/guard"
	"github.com/lockrun/lockrun/internal/proc/proctable"
	"github.com/lockrun/lockrun/internal/sys/sockets"
)

// snapshot describes the processes that have outlived the command.
func (t *Tree) snapshot(now time.Duration) []leftover {
	processes := t.descendants()
	session, _ := unix.Getsid(0)

	left := make([]leftover, len(processes))
	owners := map[int][]int{} // maps a socket to indexes of left
	written := map[string]bool{}
	socketOwner := 0

	for i, p := range processes {
		nohup, knowsSignals := p.Ignores(unix.SIGHUP)
		own, knowsSockets := p.Sockets()
		opaque := !(knowsSignals && knowsSockets) && !p.Exiting()

		l := leftover{pid: p.PID, parent: p.Parent, name: p.Name(), age: now - t.workers.startOf(p, now)}
		l.nohup = nohup && !inherited.ignored.Has(unix.SIGHUP) && l.name != guard.Name
		l.daemonlike = p.Session != session || opaque
		l.outputs = [2]string{p.File(unix.Stdout), p.File(unix.Stderr)}
		if l.name == "sleep" {
			l.sleeps = sleepLength(p.Arguments())
		}

		for _, socket := range own {
			owners[socket], socketOwner = append(owners[socket], i), p.PID
		}
		left[i], written[l.outputs[0]], written[l.outputs[1]] = l, true, true
	}

	if len(owners) > 0 {
		for socket := range sockets.Listening(socketOwner) {
			for _, i := range owners[socket] {
				left[i].daemonlike = true
			}
		}
	}

	for i, p := range processes {
		if input := p.File(unix.Stdin); written[input] && (strings.HasPrefix(input, "pipe:") || readsNamedPipe(p.PID)) {
			left[i].input = input
		}
	}
	return left
}

// startOf returns when p started. For a process that /proc hides, it returns when p was first seen.
func (w *workerWait) startOf(p proctable.Process, now time.Duration) time.Duration {
	if !p.Hidden {
		return p.Start
	}

	if w.hiddenSince == nil {
		w.hiddenSince = map[int]time.Duration{}
	}
	if _, seen := w.hiddenSince[p.PID]; !seen {
		w.hiddenSince[p.PID] = now
	}
	return w.hiddenSince[p.PID]
}

// sleepLength returns how long sleep(1) takes with these arguments, up to a day. It ignores words
// that are not numbers, such as the program's name.
func sleepLength(args []string) time.Duration {
	const day = 24 * 60 * 60

	seconds := 0.0
	for _, arg := range args {
		number := strings.TrimRight(arg, "smhd")
		n, _ := strconv.ParseFloat(number, 64)
		seconds += n * map[string]float64{"": 1, "s": 1, "m": 60, "h": 60 * 60, "d": day}[arg[len(number):]]
	}
	return time.Duration(min(seconds, day) * float64(time.Second))
}
