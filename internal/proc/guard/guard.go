//go:build unix

package guard

import (
	"io"
	"math"
	"syscall"
	"time"

	"github.com/lockrun/lockrun/internal/proc/proctable"
	"github.com/lockrun/lockrun/internal/sys/boottime"
)

// Never is the deadline value that means "no deadline".
const Never = time.Duration(math.MaxInt64)

// The interval between the guard's scans for job processes starts at firstScan and doubles up to
// usualScanInterval. If scans are expensive, as for a job with thousands of threads, the interval
// grows further (up to maxScanInterval) to limit the guard to 0.1% of a CPU.
const (
	firstScan         = 20 * time.Millisecond
	usualScanInterval = time.Second
	maxScanInterval   = 15 * time.Second
	intervalPerCost   = 1000
)

// defaultHoldTime is how long the guard (watchdog) process keeps a SQLite lease held after killing
// the job, if it cannot confirm that all of the job's processes are dead. It is used only if the
// lease's expiry time is unknown.
const defaultHoldTime = time.Minute

// Assignment describes the job that the guard (watchdog) process must supervise.
type Assignment struct {
	Lockrun, LockrunGroup int

	Command int    // the command's PID and process group ID; 0 if the ID may have been reused
	Owner   string // the job's LOCKRUN_OWNER; may be empty
	Keep    []int  // files to hold open until the job is dead

	Daemons proctable.Groups // process groups that earlier jobs left running

	Adopts   bool          // lockrun is a subreaper, so it inherits the job's orphans
	Surveyed time.Duration // the guard knows every job process that started before this boottime.Now value
}

// Assign sends the guard the job to watch. The message is buffered in the socket, so the guard
// receives it even if lockrun dies immediately afterwards.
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

func decodeAssignment(d *decoder, files []int) (Assignment, error) {
	a := Assignment{
		Lockrun:      int(d.number()),
		LockrunGroup: int(d.number()),
		Command:      int(d.number()),
		Adopts:       d.number() != 0,
		Surveyed:     time.Duration(d.number()),
		Owner:        d.text(),
		Keep:         files,
	}

	for len(d.rest) > 0 {
		a.Daemons = append(a.Daemons, int(d.number()))
	}
	return a, d.err
}

// watcher holds the state of the guard, the watchdog process that kills the job if lockrun dies or
// freezes.
type watcher struct {
	lockrun     Socket
	crashOrders *CrashOrders // nil if there are none
	job         job
	deadline    time.Duration // when to kill the job; Never once the guard has killed it
	leaseEnd    time.Duration // the last deadline that lockrun has sent
	spares      bool          // the deadline does not apply; see Spare
	retired     bool          // lockrun has reported that the job is finished
}

// runGuard is the main function of the guard (watchdog) process, and returns when lockrun and the
// job are both dead. It returns lockrun's instructions for releasing the lease, or nil if the guard
// should simply exit.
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

// hungUp reports whether a socket read error means that lockrun has died. The error is ECONNRESET
// instead of EOF if lockrun died with unread messages.
func hungUp(err error) bool { return err == io.EOF || err == syscall.ECONNRESET }

func (w *watcher) awaitAssignment() error {
	for {
		kind, body, files, err := w.lockrun.receiveOrders()
		if err != nil {
			return err
		}
		if kind == orders {
			w.job.Assignment, err = decodeAssignment(body, files)
			return err
		}
		if w.crashOrders, err = decodeCrashOrders(body); err != nil {
			return err
		}
	}
}

// guardJob watches the job until lockrun dies, and then kills the job. If any of the job's
// processes may have survived, guardJob clears w.crashOrders so that the guard does not release the
// lease.
func (w *watcher) guardJob() {
	// Raise the guard's priority so that it can kill the job promptly on a busy host. The call
	// fails without privileges, which is harmless.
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

// proveJobGone waits until all of the job's processes are confirmed dead, so that the lease can be
// released safely. It returns false on timeout, or immediately if there is no lease to release.
//
// The timeout is normally proofTimeout. A SQLite lease, however, is released as soon as the guard
// exits and its lock files (w.job.Keep) are closed. With SQLite, the guard therefore keeps waiting
// until the lease expires, if necessary.
func (w *watcher) proveJobGone() bool {
	keepsFiles := len(w.job.Keep) > 0
	needed := keepsFiles || w.crashOrders != nil
	if !needed || !w.job.seesAll() {
		return false
	}

	now := boottime.Now()
	switch {
	case !keepsFiles:
		return w.job.awaitProof(now + proofTimeout)
	case w.leaseEnd == Never:
		return w.job.awaitProof(now + defaultHoldTime)
	}
	return w.job.awaitProof(max(now+proofTimeout, w.leaseEnd))
}

// watch runs until lockrun dies. It kills the job if w.deadline passes, and periodically scans for
// the job's processes.
//
// The scans are needed for commands such as `su - user -c job`, whose child has a new process
// group and environment, and can therefore be identified only while its parent is alive.
func (w *watcher) watch() {
	delay := firstScan
	nextScan := boottime.Now() + delay

	for !w.job.orphaned {
		// Wake at least once a second, because poll timeouts do not advance while the host is
		// suspended.
		w.listen(min(min(w.killAt(), nextScan)-boottime.Now(), time.Second))

		// Read the clock first and then drain the socket, so that the check below sees every
		// deadline extension that lockrun sent before that reading.
		now := boottime.Now()
		w.listen(0)

		switch {
		case w.job.orphaned: // lockrun has died, so the loop ends
		case w.retired:
			w.listen(time.Hour)
		case now >= w.killAt():
			w.killJob()
		case now >= nextScan:
			if delay == firstScan {
				detach()
			}
			cost := processorTimeOf(w.job.scan)
			delay = min(2*delay, max(usualScanInterval, intervalPerCost*cost), maxScanInterval)
			nextScan = now + delay
		}
	}
}

// killAt returns when the guard must kill the job although lockrun is alive.
func (w *watcher) killAt() time.Duration {
	if w.spares {
		return Never
	}
	return w.deadline
}

// processorTimeOf calls f and returns the CPU time used. Unlike wall-clock time, CPU time does not
// grow when the host is busy.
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

// listen waits up to timeout for a message from lockrun, and then handles all pending messages.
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
		case kind == Spare, kind == Enforce:
			w.spares = kind == Spare
		case kind == Retire:
			w.retired = true
		case kind == Revoke:
			w.crashOrders = nil
		case kind == StandDown:
			syscall.Exit(0)
		}
	}
}

// awaitLockrunsExit waits briefly for lockrun to finish exiting, which happens slightly after its
// socket closes.
//
// The guard must not send SIGSTOP to the job before then. lockrun's exit orphans the job's process
// group, and the kernel sends SIGHUP and SIGCONT to a newly orphaned group that has stopped
// members. Those processes could then fork or exit while the guard is scanning for them.
func (w *watcher) awaitLockrunsExit() {
	limit := boottime.Now() + 100*time.Millisecond
	for syscall.Getppid() == w.job.Lockrun && boottime.Now() < limit {
		time.Sleep(time.Millisecond)
	}
}

// killJob kills the job's processes repeatedly until two consecutive scans find none. The files in
// Assignment.Keep stay open meanwhile, because closing them would release a lease in the SQLite
// store.
func (w *watcher) killJob() {
	w.job.stopAndKill()

	delay := time.Millisecond
	for emptyRounds := 0; emptyRounds < 2 && !w.retired; {
		if w.job.orphaned && delay < time.Second {
			w.job.returnTerminal()
		}

		emptyRounds++
		if w.job.killRest() {
			emptyRounds = 0
			time.Sleep(delay)
			delay = min(2*delay, time.Second)
		}
		w.listen(0)
	}

	w.deadline = Never
}

// detach changes to the root directory and closes inherited descriptors, so that the guard does not
// prevent an unmount or hold a pipe open.
func detach() {
	syscall.Chdir("/")

	const usualLimit = 1024
	for fd := 3; fd < usualLimit; fd++ {
		if Inheritable(fd) {
			syscall.Close(fd)
		}
	}
}
