package input

import (
	"errors"
	"io"
	"math"
	"os"

	"golang.org/x/sys/unix"
)

// file is a seekable input. The caller shares the offset of the inherited open file description, so lockrun never seeks it.
// To replay the input, lockrun replaces its own descriptors, which the next try inherits and no other process can see.
type file struct {
	fds   []int // descriptors that share one open file description, as after 3<&0
	start int64 // offset before the first try

	original *os.File // keeps the inherited description open, including any flock; nil until fds are replaced
	feed     *feed    // nil unless fds are now a pipe
}

// replay makes fds read from start again, unless they are still there.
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

// stopFeed must be called before the read end of the pipe is closed, or lockrun would receive SIGPIPE.
func (f *file) stopFeed() {
	if f.feed != nil {
		f.feed.pipe.Close()
		f.feed = nil
	}
}

// restore undoes replay.
func (f *file) restore() {
	f.stopFeed()
	if f.original != nil {
		_ = f.redirect(f.original) // no further try reads these descriptors
		f.original.Close()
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
