package output

import (
	"io"
	"os"
	"os/signal"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/lockrun/lockrun/internal/proc/process"
	"github.com/lockrun/lockrun/internal/ui"
)

// copierName is the process name of the copier, a helper that keeps forwarding the output of a
// job's background processes after the command has exited. Without a reader on the pipe, those
// processes would die of SIGPIPE. The copier exits when all writers have closed the pipe, or when
// the reader of its own stdout goes away.
//
// The copier stays in lockrun's process group, so that package supervise does not mistake it for
// part of a later job.
const copierName = "job-output"

// init runs the output copier instead of main if this process was started under copierName. Any
// binary that imports this package, including a test binary, can therefore be re-executed as the
// copier.
func init() {
	if len(os.Args) == 1 && os.Args[0] == copierName {
		runCopier()
		syscall.Exit(0)
	}
}

// startCopier starts a process that copies data from the descriptor `pipe` to the descriptor `to`.
// It returns only after that process has begun to ignore signals such as SIGHUP, which may arrive
// as soon as lockrun exits.
func startCopier(pipe, to int) error {
	path, err := process.Executable()
	if err != nil {
		return err
	}

	ready, starting, err := os.Pipe()
	if err != nil {
		return ui.Cause(err)
	}
	defer ready.Close()

	// The child's descriptors are:
	//   - 0: the pipe to read from.
	//   - 1: the destination.
	//   - 2: the same read-only pipe, as a placeholder that holds no other file open.
	//   - 3: a pipe that the child closes when it is ready.
	files := []uintptr{uintptr(pipe), uintptr(to), uintptr(pipe), uintptr(ui.FdOf(starting))}
	pid, err := syscall.ForkExec(path, []string{copierName}, &syscall.ProcAttr{Env: []string{"GOMAXPROCS=1"}, Files: files})
	starting.Close()
	if err != nil {
		return err
	}
	go syscall.Wait4(pid, nil, 0, nil) // reap the copier, which can exit before lockrun does with --catch-up

	_ = ready.SetReadDeadline(time.Now().Add(stallTime))
	_, _ = io.Copy(io.Discard, ready)
	return nil
}

// runCopier copies stdin to stdout.
func runCopier() {
	signal.Ignore(unix.SIGHUP, unix.SIGINT, unix.SIGQUIT, unix.SIGTERM, unix.SIGABRT, unix.SIGTSTP, unix.SIGTTOU) // the processes writing to the pipe may survive these signals
	process.ShowName()
	process.LeaveCaller()

	to := outletOf(unix.Stdout)
	buf := make([]byte, usualPipeSize)

	for to.await(unix.Stdin, -1) {
		n, err := unix.Read(unix.Stdin, buf)
		if n <= 0 && err != unix.EAGAIN {
			return
		}

		if hasReader, _ := to.write(buf[:max(n, 0)]); !hasReader {
			return
		}
	}
}
