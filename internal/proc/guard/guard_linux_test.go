package guard

import (
	"fmt"
	"os"
	"os/exec"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/lockrun/lockrun/internal/proc/proctable"
	"github.com/lockrun/lockrun/internal/sys/boottime"
)

// Package supervise tests the guard as a separate process. The tests in this file cover conditions
// that cannot be triggered from outside the process.

func connect(t *testing.T) (lockrun, guard Socket) {
	t.Helper()

	ends, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		syscall.Close(ends[0])
		syscall.Close(ends[1])
	})

	return Socket(ends[0]), Socket(ends[1])
}

func TestAssignmentRoundTrip(t *testing.T) {
	lockrun, guard := connect(t)

	for _, adopts := range []bool{false, true} {
		sent := Assignment{Lockrun: 10, LockrunGroup: 9, Command: 11, Owner: "owner", Adopts: adopts, Surveyed: time.Hour, Daemons: []int{7, 8}}
		if err := lockrun.Assign(sent); err != nil {
			t.Fatal(err)
		}

		w := watcher{lockrun: guard}
		if err := w.awaitAssignment(); err != nil || !reflect.DeepEqual(w.job.Assignment, sent) {
			t.Errorf("sent %+v, got %+v, %v", sent, w.job.Assignment, err)
		}
	}
}

// If a signal made the read fail with EINTR, the guard would conclude that lockrun had died, and
// would kill the job.
func TestASignalDoesNotEndARead(t *testing.T) {
	lockrun, guard := connect(t)

	// With a timeout, Linux does not restart the read after a signal.
	if err := syscall.SetsockoptTimeval(int(guard), syscall.SOL_SOCKET, syscall.SO_RCVTIMEO, &syscall.Timeval{Sec: 600}); err != nil {
		t.Fatal(err)
	}

	reader, result := make(chan int, 1), make(chan error, 1)
	go func() {
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()

		reader <- syscall.Gettid()
		_, _, err := guard.Receive()
		result <- err
	}()

	thread := <-reader
	for range 3 {
		for !isReading(thread) && len(result) == 0 {
			runtime.Gosched()
		}
		syscall.Tgkill(os.Getpid(), thread, syscall.SIGURG)
	}

	if err := lockrun.Send(Scan, 0); err != nil {
		t.Fatal(err)
	}
	if err := <-result; err != nil {
		t.Errorf("the read has ended with %v", err)
	}
}

// isReading reports whether a thread of this process is blocked in recvmsg. It also returns true if
// /proc does not provide that information.
func isReading(thread int) bool {
	call, err := os.ReadFile(fmt.Sprintf("/proc/self/task/%d/syscall", thread))
	return err != nil || strings.HasPrefix(string(call), fmt.Sprint(syscall.SYS_RECVMSG, " "))
}

func TestCrashOrdersReplaceTheGuardsEnvironment(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, variable := range slices.Concat(os.Environ(), Environment(Name)) {
		t.Setenv(splitVariable(variable)) // makes the test's cleanup restore the variable
	}
	t.Setenv("STORE", "")

	CrashOrders{Dir: "/", Env: []string{"STORE=first", "STORE=second"}}.apply()

	if got := os.Environ(); !slices.Equal(got, []string{"STORE=first"}) {
		t.Errorf("the environment has %d variables, and STORE is %q", len(got), os.Getenv("STORE"))
	}
}

// lockrun can inherit an environment entry without "=". Such an entry must not crash the guard when
// it restores lockrun's environment.
func TestAVariableNeedsNoEqualsSign(t *testing.T) {
	if name, value := splitVariable("ODD"); name != "ODD" || value != "" {
		t.Errorf("splitVariable returned %q, %q; want ODD and an empty value", name, value)
	}
}

func TestWhichProcessesAreRootsOfTheJob(t *testing.T) {
	const lockrun, shell, command, other = 1<<30 + 1, 1<<30 + 2, 1<<30 + 3, 1<<30 + 4 // above any real pid

	for name, c := range map[string]struct {
		process  proctable.Process
		orphaned bool
		want     bool
	}{
		"the command, in lockrun's group":   {proctable.Process{PID: command, Parent: lockrun, Group: shell}, false, true},
		"a member of the command's group":   {proctable.Process{PID: other, Parent: 1, Group: command}, true, true},
		"an orphan that lockrun adopted":    {proctable.Process{PID: other, Parent: lockrun, Group: other}, false, true},
		"a child of lockrun's reused pid":   {proctable.Process{PID: other, Parent: lockrun, Group: other}, true, false},
		"a child that lockrun inherited":    {proctable.Process{PID: other, Parent: lockrun, Group: shell}, false, false},
		"lockrun, in the command's group":   {proctable.Process{PID: lockrun, Parent: shell, Group: command}, false, false},
		"a process of somebody else's tree": {proctable.Process{PID: other, Parent: shell, Group: other}, false, false},
	} {
		j := job{Assignment: Assignment{Lockrun: lockrun, LockrunGroup: shell, Command: command}, orphaned: c.orphaned}
		if got := j.isRoot(c.process); got != c.want {
			t.Errorf("%s: %v, want %v", name, got, c.want)
		}
	}
}

// A process that disappears between being listed and being inspected may have belonged to the job,
// and may have forked a successor that is missing from the list.
func TestAChildThatHasVanishedIsNotHarmless(t *testing.T) {
	vanished := exec.Command("true")
	if err := vanished.Run(); err != nil {
		t.Fatal(err)
	}

	self, _ := proctable.Read(os.Getpid())
	p := proof{job: &job{Assignment: Assignment{Surveyed: boottime.Now()}}, self: self}

	if !p.allHarmless([]int{self.PID}) {
		t.Error("the guard's own process does not count as harmless")
	}
	if p.allHarmless([]int{self.PID, vanished.Process.Pid}) {
		t.Error("a child that could not be read counts as harmless")
	}
}
