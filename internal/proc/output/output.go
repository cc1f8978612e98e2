// Package output captures the last part of a command's output, with as little effect on the command
// as possible. The method depends on the destination of the output:
//   - A regular file is passed to the command, and lockrun reads the output back from the file
//     (file.go).
//   - A destination that rejects writes is also passed to the command, so that the command sees the
//     error. Nothing is captured (outlet.go).
//   - Any other destination is replaced by a pipe, from which lockrun forwards the output
//     (pipe.go).
//
// If a background process still has the pipe open after the command exits, a helper process
// continues forwarding (copier.go).
package output

import (
	"cmp"
	"os"
	"sync/atomic"
	"time"

	"github.com/mattn/go-isatty"

	"github.com/lockrun/lockrun/internal/proc/supervise"
	"github.com/lockrun/lockrun/internal/ui"
)

// stallTime limits each wait for a hung disk or terminal, so that the lease is still released.
const stallTime = 5 * time.Second

// Tail captures the last part of a command's output. Until Capture is called, it is empty and its
// other methods do nothing.
type Tail struct {
	// Follow widens the capture when stdout or stderr is a file opened for appending. If Follow is
	// true, Tail captures everything that any process appends to that file, through any descriptor.
	Follow bool

	// Log is the file to which the command redirects its own output, as in `job >>job.log`, or "".
	// Unlike output on the inherited streams, which is always captured, redirected output is
	// captured only if Follow is true and lockrun's own stdout or stderr also appends to Log.
	Log string

	current atomic.Pointer[sources] // read by SoFar from other goroutines

	// These fields describe the most recent execution of the command.
	kept     *buffer
	files    []*file
	pipes    []*pipe
	fullDisk bool

	earlier []*pipe // pipes from before a retry, which may still be draining to a slow reader
}

// sources lists where the command's output is stored: in a memory buffer, and in any files that the
// command writes to directly. After the command exits, Collect copies the output from the files
// into the buffer and clears `files`.
type sources struct {
	kept  *buffer
	files []*file
}

// Capture prepares to record the last size bytes of the command's output, which is still delivered
// to out and errs. It returns the files to use as the command's stdout and stderr; nil means
// lockrun's own stream. If out and errs are the same file, they are captured as one stream, which
// preserves the order of writes.
//
// Call Started after starting the command, and Collect after the command exits.
func (t *Tail) Capture(size int, out, errs *os.File, u *ui.Printer) (stdout, stderr *os.File) {
	if t.kept == nil && isatty.IsTerminal(uintptr(ui.FdOf(out))) {
		u.Notice("the command's stdout is a pipe instead of the terminal, because --keep-output captures the output")
	}
	t.earlier = append(t.earlier, t.pipes...)
	t.kept, t.files, t.pipes, t.fullDisk = &buffer{size: size}, nil, nil, false

	var outErr, errsErr error
	hasOut, hasErrs := !supervise.WasClosed(1), !supervise.WasClosed(2)

	if hasOut && hasErrs && sameFile(out, errs) {
		stdout, outErr = t.capture(stdoutStream, u, out, errs)
		stderr = stdout
		if stdout == out {
			stderr = errs
		}
	} else {
		if hasOut {
			stdout, outErr = t.capture(stdoutStream, u, out)
		}
		if hasErrs {
			stderr, errsErr = t.capture(stderrStream, u, errs)
		}
	}

	if err := cmp.Or(outErr, errsErr); err != nil {
		u.Warn("cannot capture the output of the command: %v", err)
	}

	t.current.Store(&sources{kept: t.kept, files: t.files})
	return stdout, stderr
}

func sameFile(a, b *os.File) bool {
	fa, errA := a.Stat()
	fb, errB := b.Stat()
	return errA == nil && errB == nil && os.SameFile(fa, fb)
}

// isLog reports whether f is the regular file at t.Log.
func (t *Tail) isLog(f *os.File) bool {
	opened, err := f.Stat()
	if t.Log == "" || err != nil || !opened.Mode().IsRegular() {
		return false
	}

	// os.Stat can hang on a network file system, so call it in a goroutine and limit the wait.
	// Otherwise lockrun could hold the lease indefinitely, because --timeout does not apply until
	// the command has started.
	same := make(chan bool, 1)
	go func(path string) {
		named, err := os.Stat(path)
		same <- err == nil && os.SameFile(opened, named)
	}(t.Log)

	select {
	case result := <-same:
		return result
	case <-time.After(stallTime):
		return false
	}
}

// capture starts capturing stream s, and returns the file that the command should write to. to[0]
// is the stream's destination. If stdout and stderr refer to the same file, the caller passes both.
func (t *Tail) capture(s stream, u *ui.Printer, to ...*os.File) (*os.File, error) {
	place := outletOf(ui.FdOf(to[0]))
	if place.rejectsWrites() {
		return nil, nil
	}

	// reopened is true if the command redirects its output to the file that lockrun already writes
	// to, as in `job 2>>job.log` when lockrun's stderr is also job.log.
	//
	// In that example, the inherited stderr receives only the shell's own errors. Capture those
	// errors through a pipe, because in job.log they could not be told apart from the other lines.
	// Failing to forward them does not fail the run, because the command sees its own write errors
	// on job.log.
	reopened := t.isLog(to[0])
	if reopened && !t.Follow && s == stderrStream {
		return t.captureThroughPipe(place, s, ignoreError, u)
	}

	if f := openForReadBack(place, s, to); f != nil {
		f.reopened = reopened

		// t.Follow captures everything that is appended to the file f, regardless of which process
		// writes it. Do not follow f if the command redirects its output to a different file
		// (t.Log), because the new lines in f would then come from other programs.
		if t.Follow && f.appends && (reopened || t.Log == "") {
			f.follower = newFollower(f.reader, f.size)
		}
		t.files = append(t.files, f)
		return to[0], nil
	}
	return t.captureThroughPipe(place, s, t.kept.fail, u)
}

func (t *Tail) captureThroughPipe(place outlet, s stream, fail func(error), u *ui.Printer) (*os.File, error) {
	p, err := startPipe(place, s, t.kept, fail, u.Warn)
	if err != nil {
		return nil, err
	}

	t.pipes = append(t.pipes, p)
	return p.w, nil
}

// Started closes lockrun's copies of the pipes' write ends, so that reads return EOF when the
// command exits.
func (t *Tail) Started() {
	for _, p := range t.pipes {
		p.w.Close()
	}
}

// Collect captures the remaining output after the command has exited. It waits up to stallTime for
// pending writes to each file or device, so that Err can report a failed write.
func (t *Tail) Collect() {
	for _, p := range t.pipes {
		p.finish()
	}

	if len(t.files) > 0 {
		t.current.Store(nil)
		for _, f := range t.files {
			t.keepEndOf(f)
		}
		t.current.Store(&sources{kept: t.kept})
	}

	for _, p := range t.pipes {
		if !p.to.isPipeOrSocket() {
			select {
			case <-p.written:
			case <-time.After(stallTime):
			}
		}
	}
}

// keepEndOf reads the last part of the command's output from f into t.kept, and closes f.reader.
func (t *Tail) keepEndOf(f *file) {
	read := make(chan fileTail, 1)
	go func(size int) {
		defer f.reader.Close()
		read <- f.readEnd(size)
	}(t.kept.intake())

	var end fileTail
	select {
	case end = <-read:
	case <-time.After(stallTime):
	}

	t.fullDisk = t.fullDisk || end.fullDisk
	t.kept.addFile(f.stream, end.text)
}

// SoFar returns the last part of the output that the command has produced so far. Unlike the other
// methods, it may be called from any goroutine. It blocks if the disk hangs, and may return "" if
// the command finishes during the call.
func (t *Tail) SoFar() string {
	from := t.current.Load()
	if from == nil {
		return ""
	}

	all := from.kept.clone()
	for _, f := range from.files {
		all.addFile(f.stream, f.readEnd(all.intake()).text)
	}

	if t.current.Load() != from { // Collect may have added a file to the buffer, or closed it
		return ""
	}
	return all.String()
}

// Flush waits until all of the command's output has been forwarded, or until a termination signal
// arrives. There is normally no timeout, because without lockrun the command would wait for a slow
// reader too. If `stopped` is true, meaning that the command was terminated early, Flush waits at
// most one second per stream.
func (t *Tail) Flush(signals *supervise.Signals, stopped bool) {
	for _, p := range append(t.earlier, t.pipes...) {
		var limit <-chan time.Time
		if stopped {
			limit = time.After(time.Second)
		}

		if signals.Await(p.done, limit) != 0 {
			return
		}
	}
}

// Err returns the error, if any, from forwarding the command's output. The command did not see this
// error, because its own writes went to lockrun's pipe and succeeded.
func (t *Tail) Err() error {
	if t.kept == nil {
		return nil
	}
	return t.kept.failure()
}

// MetFullDisk reports whether output may be missing because the output file's disk was full.
func (t *Tail) MetFullDisk() bool { return t.fullDisk }

// String returns the captured output of the most recent execution of the command.
func (t *Tail) String() string {
	if t.kept == nil {
		return ""
	}
	return t.kept.String()
}
