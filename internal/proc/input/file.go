package input

import (
	"errors"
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

	f.stopFeed()
	replacement, err := reopen(f.original, f.start)
	if err != nil {
		replacement, f.feed, err = startFeed(io.NewSectionReader(f.original, f.start, math.MaxInt64-f.start))
	}
	if err != nil {
		return err
	}
	defer replacement.Close()

	return f.redirect(replacement)
}

func (f *file) redirect(to *os.File) error {
	for _, fd := range f.fds {
		if err := unix.Dup2(int(to.Fd()), fd); err != nil {
			return err
		}
	}
	return nil
}

// stopFeed stops copying the file into the command's input pipe. Call it before closing the pipe's
// read end, or lockrun would receive SIGPIPE.
func (f *file) stopFeed() {
	if f.feed != nil {
		f.feed.pipe.Close()
		f.feed = nil
	}
}

// restore undoes f.replay, so that the command's input descriptors refer to the file that lockrun
// inherited.
func (f *file) restore() {
	f.stopFeed()
	if f.original != nil {
		f.skipConsumed()
		_ = f.redirect(f.original) // ignore the error, because the command will not run again
		f.original.Close()
	}
}

// skipConsumed advances the inherited descriptor to where the command stopped reading. A retried command reads from a
// reopened file with its own offset, so the parent process would otherwise read the same input again.
func (f *file) skipConsumed() {
	consumed, err := unix.Seek(f.fds[0], 0, io.SeekCurrent)
	if err != nil || consumed <= f.start { // a pipe has no offset
		return
	}

	// The inherited descriptor shares its file offset with other processes. Advance it with a
	// relative seek, because an absolute seek could move it backwards if one of them has just read
	// further.
	if shared, err := f.original.Seek(0, io.SeekCurrent); err == nil && shared < consumed {
		_, _ = f.original.Seek(consumed-shared, io.SeekCurrent)
	}
}

// feed copies a file into a pipe in the background.
type feed struct {
	pipe   *os.File   // write end
	failed chan error // receives a read error before the command sees end-of-file
}

func startFeed(source io.Reader) (readEnd *os.File, _ *feed, _ error) {
	r, w, err := os.Pipe()
	if err != nil {
		return nil, nil, err
	}

	f := &feed{pipe: w, failed: make(chan error, 1)}
	go func() {
		defer w.Close()

		if _, err := io.Copy(w, source); err != nil && !errors.Is(err, os.ErrClosed) {
			f.failed <- err
		}
	}()
	return r, f, nil
}
