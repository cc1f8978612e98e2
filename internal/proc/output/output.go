// Package output keeps the end of what the command prints, in a way that the command does not feel:
//
//	a regular file          the command gets the file itself, and its end is read back       file.go
//	what refuses writes     the command gets that too, meets the error, and nothing is kept   outlet.go
//	anything else           the command gets a pipe, which lockrun copies                     pipe.go
//
// If the command leaves a process behind that has such a pipe, a process of its own goes on copying. See copier.go.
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

// stallTime is how long the release of the lease waits for a disk or a terminal that hangs.
const stallTime = 5 * time.Second

// Tail is the output of a run. Until Capture is called it is empty, and its methods do nothing.
type Tail struct {
	// Follow makes everything that is appended to stdout or stderr count as output, if that stream is a log file.
	Follow bool

	// Log is the path of a log that the command opens itself, or "". If it is also lockrun's stdout or stderr, it is only
	// captured with Follow, because the user did not direct the command's output through lockrun.
	Log string

	current atomic.Pointer[sources] // for SoFar

	// These belong to the last try.
	kept     *buffer
	files    []*file
	pipes    []*pipe
	fullDisk bool

	earlier []*pipe // a slow reader may still be busy with the pipe of an earlier try
}

// sources are where the output of one try is. Once Collect has added the files to the buffer, there are no files.
type sources struct {
	kept  *buffer
	files []*file
}

// Capture returns stdout and stderr for the next try, and keeps the last size bytes that reach out and errs through them. If
// out and errs are the same file they are captured as one, which preserves the order. A nil result means lockrun's own stream.
//
// Started and Collect must follow.
func (t *Tail) Capture(size int, out, errs *os.File, u *ui.Printer) (stdout, stderr *os.File) {
	if t.kept == nil && isatty.IsTerminal(uintptr(ui.FdOf(out))) {
		u.Notice("the command does not see the terminal, because --keep-output copies what it prints")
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
		u.Warn("cannot keep what the command prints: %v", err)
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

	named, err := os.Stat(t.Log)
	return err == nil && os.SameFile(opened, named)
}

// capture returns what the command gets in place of these descriptors of one file.
func (t *Tail) capture(s stream, u *ui.Printer, to ...*os.File) (*os.File, error) {
	place := outletOf(ui.FdOf(to[0]))
	if place.rejectsWrites() {
		return nil, nil
	}

	reopened := t.isLog(to[0])
	if reopened && !t.Follow {
		return to[0], nil
	}

	if f := openForReadBack(place, s, to); f != nil {
		if t.Follow && f.appends {
			f.follower, f.reopened = newFollower(f.reader, f.size), reopened
		}
		t.files = append(t.files, f)
		return to[0], nil
	}

	p, err := startPipe(place, s, t.kept, u.Warn)
	if err != nil {
		return nil, err
	}

	t.pipes = append(t.pipes, p)
	return p.w, nil
}

// Started closes our copies of the command's ends, so that the pipes end when it exits.
func (t *Tail) Started() {
	for _, p := range t.pipes {
		p.w.Close()
	}
}

// Collect keeps the rest of what the try has printed. It waits for the writes that can fail, so that Err knows of them.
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

// keepEndOf adds the end of a file to the buffer, and closes its reader.
func (t *Tail) keepEndOf(f *file) {
	read := make(chan fileTail, 1)
	go func(size int) {
		defer f.reader.Close()
		read <- f.readEnd(size)
	}(t.kept.size)

	var end fileTail
	select {
	case end = <-read:
	case <-time.After(stallTime):
	}

	t.fullDisk = t.fullDisk || end.fullDisk
	t.kept.addFile(f.stream, end.text)
}

// SoFar returns the end of the current try's output. Unlike the other methods, it may be called from any goroutine. It blocks
// while a disk hangs, and returns "" if the try ends during the call.
func (t *Tail) SoFar() string {
	from := t.current.Load()
	if from == nil {
		return ""
	}

	all := from.kept.clone()
	for _, f := range from.files {
		all.addFile(f.stream, f.readEnd(all.size).text)
	}

	if t.current.Load() != from { // Collect may have added a file to the buffer, or closed it
		return ""
	}
	return all.String()
}

// Flush waits until the command's output is passed on, as the command itself would have had to. A signal ends the wait. A command
// that was stopped would not have waited, so then each stream gets a second.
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

// Err returns why some output could not be written. The command has not noticed that.
func (t *Tail) Err() error {
	if t.kept == nil {
		return nil
	}
	return t.kept.failure()
}

// MetFullDisk reports whether output may be missing because its file had no room for it.
func (t *Tail) MetFullDisk() bool { return t.fullDisk }

// String returns the end of the last try's output.
func (t *Tail) String() string {
	if t.kept == nil {
		return ""
	}
	return t.kept.String()
}
