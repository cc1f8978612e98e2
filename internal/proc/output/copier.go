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

// copierName is the name of the process that passes on the output of what a job has left running. Without it, their next write
// would kill them. It ends when they have closed the pipe, or its own reader has left.
//
// It stays in lockrun's process group, so package supervise does not take it for a part of a later job.
const copierName = "job-output"

// Like the guard, the copier branches off before main. So any program that can start one can also be one.
func init() {
	if len(os.Args) == 1 && os.Args[0] == copierName {
		runCopier()
		syscall.Exit(0)
	}
}

// startCopier returns when the copier is safe from the signals that may follow lockrun's exit.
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

	// Its stderr cannot be written, and holds nothing else open. It closes the last descriptor with all that it has inherited.
	files := []uintptr{uintptr(pipe), uintptr(to), uintptr(pipe), uintptr(ui.FdOf(starting))}
	pid, err := syscall.ForkExec(path, []string{copierName}, &syscall.ProcAttr{Env: []string{"GOMAXPROCS=1"}, Files: files})
	starting.Close()
	if err != nil {
		return err
	}
	go syscall.Wait4(pid, nil, 0, nil) // with --catch-up, lockrun may outlive it

	_ = ready.SetReadDeadline(time.Now().Add(stallTime))
	_, _ = io.Copy(io.Discard, ready)
	return nil
}

// runCopier copies stdin to stdout.
func runCopier() {
	signal.Ignore(unix.SIGHUP, unix.SIGINT, unix.SIGQUIT, unix.SIGTERM, unix.SIGABRT, unix.SIGTSTP, unix.SIGTTOU) // the writers may survive them
	process.ShowName()

	_ = os.Chdir("/")
	for _, fd := range process.Inherited() {
		unix.Close(fd)
	}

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
