package input

import (
	"io"
	"math"
	"os"

	"golang.org/x/sys/unix"
)

// file is a seekable input of the command, such as a stdin that is redirected from a regular file.
//
// A retried command must read the same input again. lockrun cannot simply rewind the inherited
// descriptor, because that would also move the parent process's offset. Instead, lockrun reopens
// the file (or copies it into a pipe) and installs the result under the same descriptor numbers,
// which the retried command inherits.
type file struct {
	fds   []int // descriptors that share one open file description, as after 3<&0
	start int64 // offset before the first try

	original *os.File // duplicate of the inherited descriptor, which preserves any flock; nil until fds are replaced
	feed     *feed    // non-nil while the input is replayed through a pipe
}

// replay makes the descriptors in f.fds read from offset f.start again. It does nothing if they are
// already at that offset.
func (f *file) replay() error {
	if offset, err := unix.Seek(f.fds[0], 0, io.SeekCurrent); err == nil && offset == f.start {
		return nil
	}

	if f.original == nil {
		fd, err := unix.FcntlInt(uintptr(f.fds[0]), unix.F_DUPFD_CLOEXEC, 3)
		if err != nil {
			return err
		}
		f.original = os.NewFile(uintptr(fd), "input")
	}

	if f.feed != nil {
		f.feed.stop()
		f.feed = nil
	}

	replacement, err := reopen(f.original, f.start)
	if err != nil {
		return f.replayThroughPipe()
	}
	defer replacement.Close()

	return f.redirect(replacement)
}

func (f *file) replayThroughPipe() (err error) {
	f.feed, err = startFeed(io.NewSectionReader(f.original, f.start, math.MaxInt64-f.start))
	if err != nil {
		return err
	}
	return f.redirect(f.feed.r)
}

func (f *file) redirect(to *os.File) error {
	for _, fd := range f.fds {
		if err := unix.Dup2(int(to.Fd()), fd); err != nil {
			return err
		}
	}
	return nil
}

// restore undoes f.replay, so that the command's input descriptors refer to the file that lockrun
// inherited. It advances the inherited descriptor past the input that the last retry read, which
// the caller would otherwise read again, and reports false if that position is unknown.
func (f *file) restore() (advanced bool) {
	if f.original == nil {
		return true
	}
	defer f.original.Close()

	advanced = f.skipConsumed()
	_ = f.redirect(f.original) // ignore the error, because the command will not run again
	return advanced
}

func (f *file) skipConsumed() (advanced bool) {
	consumed, exact := f.position()
	shared, err := f.original.Seek(0, io.SeekCurrent)
	if err != nil || consumed <= max(f.start, shared) {
		return true
	}

	// The inherited descriptor shares its file offset with other processes. Advance it with a
	// relative seek, because an absolute seek could move it backwards if one of them has just read
	// further.
	if exact {
		_, _ = f.original.Seek(consumed-shared, io.SeekCurrent)
	}
	return exact
}

// position ends any feed, and returns the offset up to which the last retry read. The offset is not
// exact for a pipe, even a drained one: a program such as head(1) reads more than it uses, and
// cannot return the rest to a pipe. Advancing the caller to that offset would lose input.
func (f *file) position() (offset int64, exact bool) {
	if f.feed == nil {
		offset, _ = unix.Seek(f.fds[0], 0, io.SeekCurrent)
		return offset, true
	}
	return f.start + f.feed.stop(), false
}
