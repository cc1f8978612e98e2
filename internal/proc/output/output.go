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
	"time"

	"github.com/mattn/go-isatty"

	"github.com/lockrun/lockrun/internal/proc/supervise"
	"github.com/lockrun/lockrun/internal/ui"
)

// stallTime is how long the release of the lease waits for a disk or a terminal that hangs.
const stallTime = 5 * time.Second

// Tail is the output of a run. Until Capture is called it is empty, and its methods do nothing.
type Tail struct {
	// These belong to the last try.
	kept     *buffer
	files    []*file
	pipes    []*pipe
	fullDisk bool

	earlier []*pipe // a slow reader may still be busy with the pipe of an earlier try
}

// Capture returns stdout and stderr for the next try, and keeps the last size bytes that reach out and errs through them. If
// out and errs are the same file they are captured as one, which preserves the order. A nil result means lockrun's own stream.
//
// Started and Collect must follow.
func (t *Tail) Capture(size int, out, errs *os.File, u *ui.Printer) (stdout, stderr *os.File) {
	if t.kept == nil && isatty.IsTerminal(uintptr(ui.FdOf(out))) {
		u.Notice("the command does not see the terminal, because --keep-output copies what it prints")
	}
	*t = Tail{kept: &buffer{size: size}, earlier: append(t.earlier, t.pipes...)}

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
	return stdout, stderr
}

func sameFile(a, b *os.File) bool {
	fa, errA := a.Stat()
	fb, errB := b.Stat()
	return errA == nil && errB == nil && os.SameFile(fa, fb)
}

// capture returns what the command gets in place of these descriptors of one file.
func (t *Tail) capture(s stream, u *ui.Printer, to ...*os.File) (*os.File, error) {
	place := outletOf(ui.FdOf(to[0]))
	if place.refuses() {
		return nil, nil
	}

	if f := openBack(place, s, to); f != nil {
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

	for _, f := range t.files {
		t.keepEndOf(f)
	}

	for _, p := range t.pipes {
		if !p.to.hasReader() {
			select {
			case <-p.written:
			case <-time.After(stallTime):
			}
		}
	}
}

// keepEndOf puts stdout first and stderr last, because the order in which they were printed is not known.
func (t *Tail) keepEndOf(f *file) {
	read := make(chan ending, 1)
	go func(size int) { read <- f.readEnd(size) }(t.kept.size)

	var end ending
	select {
	case end = <-read:
	case <-time.After(stallTime):
	}

	t.fullDisk = t.fullDisk || end.fullDisk
	if f.stream == stdoutStream {
		t.kept.addFirst(f.stream, end.text)
	} else {
		t.kept.add(f.stream, end.text)
	}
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
