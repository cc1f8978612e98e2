//go:build unix

package guard

import (
	"io"
	"math"
	"syscall"
	"time"

	"github.com/lockrun/lockrun/internal/boottime"
	"github.com/lockrun/lockrun/internal/proc/proctable"
)

// Never is the deadline of a job that has none.
const Never = time.Duration(math.MaxInt64)

// The guard scans for the job's processes often at first, and then once a second. If scans are costly, as for a job with
// thousands of threads, it keeps them to a thousandth of a processor.
const (
	firstScan      = 20 * time.Millisecond
	usualScanPause = time.Second
	maxScanPause   = 15 * time.Second
	pausePerCost   = 1000
)

// blindHold is how long the guard keeps the files of a job that may not be gone, if it does not know when the lease ends.
const blindHold = time.Minute

// Assignment tells the guard what to watch.
type Assignment struct {
	Lockrun, LockrunGroup int

	Command int    // its pid, which is also its group; 0 if that may have been reused
	Owner   string // the job's LOCKRUN_OWNER; may be empty
	Keep    []int  // files to hold open until the job is dead

	Daemons proctable.Groups // of what earlier jobs of this lockrun have left running

	Adopts   bool          // lockrun inherits the job's orphans
	Surveyed time.Duration // on the boot clock; each process of the job that is older is known to the guard
}

// Assign sets the guard to work. The guard reads it even if lockrun dies right afterwards.
func (s Socket) Assign(a Assignment) error {
	var adopts int64
	if a.Adopts {
		adopts = 1
	}

	body := appendNumbers(nil, int64(a.Lockrun), int64(a.LockrunGroup), int64(a.Command), adopts, int64(a.Surveyed))
	body = appendText(body, a.Owner)
	for _, group := range a.Daemons {
		body = appendNumbers(body, int64(group))
	}

	return s.sendOrders(orders, body, a.Keep)
}

func decodeAssignment(d decoder, files []int) Assignment {
	a := Assignment{
		Lockrun:      int(d.number()),
		LockrunGroup: int(d.number()),
		Command:      int(d.number()),
		Adopts:       d.number() != 0,
		Surveyed:     time.Duration(d.number()),
		Owner:        d.text(),
		Keep:         files,
	}

	for len(d) > 0 {
		a.Daemons = append(a.Daemons, int(d.number()))
	}
	return a
}

// watcher is the state of the guard.
type watcher struct {
	lockrun     Socket
	crashOrders *CrashOrders // nil if there are none
	job         job
	deadline    time.Duration // by which the job must be dead; Never once the guard has killed it
	leaseEnd    time.Duration // the last deadline that lockrun has sent
	retired     bool          // lockrun has said that the job is gone
}

// runGuard returns when lockrun and the job are both dead. It returns the crash orders if they are to be carried out.
func runGuard(lockrun Socket) *CrashOrders {
	for _, sig := range []syscall.Signal{
		syscall.SIGHUP, syscall.SIGINT, syscall.SIGQUIT, syscall.SIGTERM, syscall.SIGABRT, syscall.SIGPIPE,
		syscall.SIGTSTP, syscall.SIGTTIN, syscall.SIGTTOU,
	} {
		ignore(sig)
	}
	lockrun.Send(Ready, Version)

	w := watcher{lockrun: lockrun, deadline: Never, leaseEnd: Never}
	switch err := w.awaitAssignment(); {
	case err == nil:
		w.guardJob()
	case !hungUp(err):
		return nil
	}

	detach()
	return w.crashOrders
}

// hungUp reports whether an error shows that lockrun has died. It is a reset if lockrun had not read all messages.
func hungUp(err error) bool { return err == io.EOF || err == syscall.ECONNRESET }

func (w *watcher) awaitAssignment() error {
	for {
		kind, body, files, err := w.lockrun.receiveOrders()
		if err != nil {
			return err
		}
		if kind == orders {
			w.job.Assignment = decodeAssignment(body, files)
			return nil
		}
		w.crashOrders = decodeCrashOrders(body)
	}
}

// guardJob returns when lockrun is dead, and the job killed. It drops the crash orders unless the job is proved to be gone.
func (w *watcher) guardJob() {
	// The guard must be quick once it wakes. This fails without privileges, which is harmless.
	syscall.Setpriority(syscall.PRIO_PROCESS, 0, highestPriority)

	w.watch()
	if !w.retired {
		w.awaitLockrunsExit()
		w.killJob()
	}

	if !w.retired && !w.proveJobGone() {
		w.crashOrders = nil
	}

	for _, fd := range w.job.Keep {
		syscall.Close(fd)
	}
	syscall.Setpriority(syscall.PRIO_PROCESS, 0, 0)
}

// proveJobGone looks for the proof for as long as anything depends on it. Closing the files of Assignment.Keep ends a lease on
// SQLite. So without proof, a guard that has such files waits until the lease runs out anyway.
func (w *watcher) proveJobGone() bool {
	keepsFiles := len(w.job.Keep) > 0
	needed := keepsFiles || w.crashOrders != nil
	if !needed || !w.job.seesAll() {
		return false
	}

	now := boottime.Now()
	switch {
	case !keepsFiles:
		return w.job.awaitProof(now + strayPatience)
	case w.leaseEnd == Never:
		return w.job.awaitProof(now + blindHold)
	}
	return w.job.awaitProof(max(now+strayPatience, w.leaseEnd))
}

// watch returns when lockrun has died. It keeps scanning, because `su - user -c job` makes a process that only its
// parent ties to the job.
func (w *watcher) watch() {
	pause := firstScan
	nextScan := boottime.Now() + pause

	for !w.job.orphaned {
		// Wake each second, because the timeout stops while the host is suspended.
		w.listen(min(min(w.deadline, nextScan)-boottime.Now(), time.Second))

		// Read the clock before the last messages, because lockrun may have moved the deadline in time.
		now := boottime.Now()
		w.listen(0)

		switch {
		case w.job.orphaned: // which ends the loop
		case w.retired:
			w.listen(time.Hour)
		case now >= w.deadline:
			w.killJob()
		case now >= nextScan:
			if pause == firstScan {
				detach()
			}
			cost := processorTimeOf(w.job.scan)
			pause = min(2*pause, max(usualScanPause, pausePerCost*cost), maxScanPause)
			nextScan = now + pause
		}
	}
}

// processorTimeOf calls f. Unlike the time on a clock, the result does not grow on a busy host.
func processorTimeOf(f func()) time.Duration {
	used := func() time.Duration {
		var usage syscall.Rusage
		syscall.Getrusage(syscall.RUSAGE_SELF, &usage)
		return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
	}

	before := used()
	f()
	return used() - before
}

// listen waits up to timeout for lockrun, and deals with all that it has sent.
func (w *watcher) listen(timeout time.Duration) {
	for ; !w.job.orphaned && w.lockrun.Readable(timeout); timeout = 0 {
		kind, value, err := w.lockrun.Receive()
		switch {
		case err != nil:
			w.job.orphaned = true
			if !hungUp(err) {
				w.crashOrders = nil
			}
		case kind == Deadline:
			w.deadline, w.leaseEnd = time.Duration(value), time.Duration(value)
		case kind == Scan:
			w.job.scan()
		case kind == CommandEnded:
			w.job.commandEnded()
		case kind == Retire:
			w.retired = true
		case kind == Revoke:
			w.crashOrders = nil
		case kind == StandDown:
			syscall.Exit(0)
		}
	}
}

// awaitLockrunsExit covers the moment between the end of the socket and the end of lockrun. If the job's group were
// stopped before, the kernel would send it HUP and CONT as it becomes orphaned, and it would scatter during the scan.
func (w *watcher) awaitLockrunsExit() {
	limit := boottime.Now() + 100*time.Millisecond
	for syscall.Getppid() == w.job.Lockrun && boottime.Now() < limit {
		time.Sleep(time.Millisecond)
	}
}

// killJob kills until two rounds in a row find nothing. While a process survives, the guard stays and keeps its files,
// so SQLite still sees the holder as alive.
func (w *watcher) killJob() {
	w.job.strike()

	pause := time.Millisecond
	for emptyRounds := 0; emptyRounds < 2 && !w.retired; {
		if w.job.orphaned && pause < time.Second {
			w.job.returnTerminal()
		}

		emptyRounds++
		if w.job.killRest() {
			emptyRounds = 0
			time.Sleep(pause)
			pause = min(2*pause, time.Second)
		}
		w.listen(0)
	}

	w.deadline = Never
}

// detach lets go of what the guard has inherited, so that it keeps no file system busy and no pipe open.
func detach() {
	syscall.Chdir("/")

	const usualLimit = 1024
	for fd := 3; fd < usualLimit; fd++ {
		if Inheritable(fd) {
			syscall.Close(fd)
		}
	}
}
