//go:build linux

package testscripts

import (
	"bufio"
	"io"
	"os"
	"strconv"
	"testing"

	"github.com/creack/pty"
	"golang.org/x/sys/unix"

	"github.com/lockrun/lockrun/internal/testkit/testserver"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

// destination is where a job's stdout and stderr go.
type destination struct {
	name  string
	usual bool // used for every job, even without -cross
	open  func(t *testing.T, dir string) outlet
}

// outlet is an open destination.
type outlet struct {
	stdout, stderr *os.File
	printed        func() (stdout, stderr string) // call only after all writers have exited
}

var destinations = []*destination{inCronsFile, inPipes, onTerminal, inLog, onFullDisk, inTwoFiles, inOnePipe, inJournal, inDevNull, inDevFull, inDeadPipe}

var (
	// Debian's cron collects output in an unlinked temporary file.
	inCronsFile = &destination{name: "cron's file", usual: true, open: func(t *testing.T, dir string) outlet {
		f := openFile(t, dir+"/mail", os.O_RDWR|os.O_CREATE)
		defer os.Remove(f.Name())

		return oneStream(f, contentOf(openFile(t, f.Name(), os.O_RDONLY)))
	}}

	inLog = &destination{name: "a log", open: func(t *testing.T, dir string) outlet {
		testutil.WriteFile(t, dir+"/job.log", "yesterday's run\n", 0o644)

		f := openFile(t, dir+"/job.log", os.O_WRONLY|os.O_APPEND)
		return oneStream(f, contentOf(openFile(t, f.Name(), os.O_RDONLY)))
	}}

	inTwoFiles = &destination{name: "two files", open: func(t *testing.T, dir string) outlet {
		out, errs := openFile(t, dir+"/out", os.O_WRONLY|os.O_CREATE), openFile(t, dir+"/err", os.O_WRONLY|os.O_CREATE)
		return twoStreams(out, errs, contentOf(openFile(t, out.Name(), os.O_RDONLY)), contentOf(openFile(t, errs.Name(), os.O_RDONLY)))
	}}

	onFullDisk = &destination{name: "a full disk", open: func(t *testing.T, _ string) outlet {
		disk := tinyDisk(t)
		_, err := openFile(t, disk+"/filler", os.O_WRONLY|os.O_CREATE).Write(make([]byte, os.Getpagesize()))
		testutil.Check(t, err)

		return oneStream(openFile(t, disk+"/mail", os.O_RDWR|os.O_CREATE), nothing)
	}}

	inPipes = &destination{name: "pipes", usual: true, open: func(t *testing.T, dir string) outlet {
		fromOut, out := newPipe(t)
		fromErrs, errs := newPipe(t)

		stdout := inBackground(func() string {
			defer os.WriteFile(dir+"/end-of-output", nil, 0o644)
			return contentOf(fromOut)()
		})
		return twoStreams(out, errs, stdout, inBackground(contentOf(fromErrs)))
	}}

	// cronie collects both streams through one pipe.
	inOnePipe = &destination{name: "one pipe", open: func(t *testing.T, _ string) outlet {
		r, w := newPipe(t)
		return oneStream(w, inBackground(contentOf(r)))
	}}

	inDeadPipe = &destination{name: "a pipe without a reader", open: func(t *testing.T, _ string) outlet {
		r, w := newPipe(t)
		r.Close()

		// Wait for the read end to close, because a child forked by another test keeps it open
		// until exec.
		eventually(waitLimit, func() bool {
			n, _ := unix.Poll([]unix.PollFd{{Fd: int32(w.Fd())}}, 0)
			return n == 1
		})
		return oneStream(w, nothing)
	}}

	// inHead is only for jobs that print forever. Any other job would race with the reader closing
	// the pipe.
	inHead = &destination{name: "a reader that exits", open: func(t *testing.T, _ string) outlet {
		r, w := newPipe(t)

		return oneStream(w, inBackground(func() string {
			defer r.Close()

			line, _ := bufio.NewReader(r).ReadString('\n')
			return line
		}))
	}}

	inJournal = &destination{name: "the journal's socket", open: func(t *testing.T, _ string) outlet {
		pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
		testutil.Check(t, err)

		journal := os.NewFile(uintptr(pair[0]), "journal")
		t.Cleanup(func() { journal.Close() })
		return oneStream(os.NewFile(uintptr(pair[1]), "socket"), inBackground(contentOf(journal)))
	}}

	onTerminal = &destination{name: "a terminal", usual: true, open: func(t *testing.T, _ string) outlet {
		screen, tty, err := pty.Open()
		testutil.Check(t, err)
		t.Cleanup(func() { screen.Close() })

		return oneStream(tty, inBackground(contentOf(screen)))
	}}

	inDevNull, inDevFull = inDevice("null"), inDevice("full")
)

func inDevice(name string) *destination {
	return &destination{name: "the " + name + " device", open: func(t *testing.T, _ string) outlet {
		return oneStream(openFile(t, "/dev/"+name, os.O_WRONLY), nothing)
	}}
}

// oneStream returns an outlet that sends both streams to f, and reports all output as stdout.
func oneStream(f *os.File, printed func() string) outlet { return twoStreams(f, f, printed, nothing) }

func twoStreams(out, errs *os.File, stdout, stderr func() string) outlet {
	return outlet{stdout: out, stderr: errs, printed: func() (string, string) { return stdout(), stderr() }}
}

func nothing() string { return "" }

func contentOf(r io.Reader) func() string {
	return func() string {
		text, _ := io.ReadAll(r) // a pseudo-terminal returns an error instead of EOF
		return string(text)
	}
}

// inBackground starts read, and returns a function that waits for its result.
func inBackground(read func() string) func() string {
	result := make(chan string, 1)
	go func() { result <- read() }()

	return func() string { return <-result }
}

func openFile(t *testing.T, name string, flags int) *os.File {
	f, err := os.OpenFile(name, flags, 0o644)
	testutil.Check(t, err)
	t.Cleanup(func() { f.Close() })

	return f
}

func newPipe(t *testing.T) (r, w *os.File) {
	r, w, err := os.Pipe()
	testutil.Check(t, err)
	t.Cleanup(func() { r.Close() })

	return r, w
}

// tinyDisk returns the path of a tmpfs with room for one page. The mount is detached, so it
// disappears when the test ends.
func tinyDisk(t *testing.T) string {
	context, err := unix.Fsopen("tmpfs", unix.FSOPEN_CLOEXEC)
	if err != nil {
		testserver.Missing(t, "cannot create a tmpfs: "+err.Error())
	}
	defer unix.Close(context)

	testutil.Check(t, unix.FsconfigSetString(context, "nr_blocks", "1"))
	testutil.Check(t, unix.FsconfigCreate(context))
	root, err := unix.Fsmount(context, unix.FSMOUNT_CLOEXEC, 0)
	testutil.Check(t, err)
	t.Cleanup(func() { unix.Close(root) })

	return "/proc/self/fd/" + strconv.Itoa(root)
}
