// Package input replays a command's input when the command is retried, or reports that replaying is
// impossible. Without it, a retry would read only the input that the failed try left unread, and
// could succeed without processing anything.
//
// The input consists of stdin and every other inherited read-only descriptor, such as a shell's
// process substitution <(...).
package input

import (
	"fmt"
	"io"
	"maps"
	"os"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/lockrun/lockrun/internal/proc/process"
	"github.com/lockrun/lockrun/internal/ui"
)

// Checkpoint records the position of each input before the command first runs. The zero value
// tracks no input.
type Checkpoint struct {
	files   []*file
	pending map[int]int // number of unread bytes in each pipe or socket, by descriptor
	reads   *readWatch  // detects reads from the pipes and sockets; may be nil
}

// NewCheckpoint records the state of stdin and the other inherited inputs, without consuming any
// data.
func NewCheckpoint(stdin *os.File) Checkpoint {
	c := Checkpoint{pending: map[int]int{}}
	c.add(ui.FdOf(stdin))

	for _, fd := range process.Inherited() {
		if flags, err := unix.FcntlInt(uintptr(fd), unix.F_GETFL, 0); err == nil && flags&unix.O_ACCMODE == unix.O_RDONLY {
			c.add(fd)
		}
	}

	c.reads = watchReads(c.pending)
	return c
}

// add tracks fd if it is a file, block device, pipe or socket. Terminals are not tracked, because
// the user can type the input again.
func (c *Checkpoint) add(fd int) {
	var stat unix.Stat_t
	if unix.Fstat(fd, &stat) != nil {
		return
	}

	switch stat.Mode & unix.S_IFMT {
	case unix.S_IFREG, unix.S_IFBLK:
		c.addFile(fd)
	case unix.S_IFIFO, unix.S_IFSOCK:
		c.pending[fd] = pendingIn(fd)
	}
}

func (c *Checkpoint) addFile(fd int) {
	for _, f := range c.files {
		if shareOffset(f.fds[0], fd) {
			f.fds = append(f.fds, fd)
			return
		}
	}

	if offset, err := unix.Seek(fd, 0, io.SeekCurrent); err == nil {
		c.files = append(c.files, &file{fds: []int{fd}, start: offset})
	}
}

// CheckPipes returns an error if data has been read from an input pipe or socket, because that data
// cannot be replayed. It cannot distinguish reads by the command from reads by other processes.
func (c Checkpoint) CheckPipes() error {
	if fd, found := c.reads.first(); found {
		return consumedError(fd)
	}
	for _, fd := range slices.Sorted(maps.Keys(c.pending)) {
		if pendingIn(fd) < c.pending[fd] {
			return consumedError(fd)
		}
	}
	return nil
}

func consumedError(fd int) error {
	redirection := "</dev/null"
	if fd != unix.Stdin {
		redirection = fmt.Sprint(fd, redirection)
	}
	return fmt.Errorf("a process has read from the pipe on %s, which cannot be replayed; "+
		"use a file, or run lockrun with %s if the command does not need that input", nameOf(fd), redirection)
}

func nameOf(fd int) string {
	if fd == unix.Stdin {
		return "stdin"
	}
	return fmt.Sprint("file descriptor ", fd)
}

// Replay makes each input file readable from its initial offset again. Call it immediately before
// retrying the command, because other processes can move a shared file offset at any time.
func (c Checkpoint) Replay() error {
	for _, f := range c.files {
		if err := f.replay(); err != nil {
			return replayError(f, err)
		}
	}
	return nil
}

// Err returns an error if the latest retry of the command received incomplete input because an
// input file could not be read.
func (c Checkpoint) Err() error {
	for _, f := range c.files {
		if f.feed != nil && len(f.feed.failed) > 0 {
			return replayError(f, <-f.feed.failed)
		}
	}
	return nil
}

func replayError(f *file, err error) error {
	return fmt.Errorf("cannot read the file on %s again: %w", nameOf(f.fds[0]), ui.Cause(err))
}

// Close restores the inherited descriptors and stops watching the pipes. It returns an error if the
// caller may read input that the last retry has already consumed.
func (c Checkpoint) Close() (err error) {
	for _, f := range c.files {
		if !f.restore() {
			err = fmt.Errorf("the retry read the file on %s through a pipe, because the file is locked or cannot be reopened; "+
				"the calling script may read the same input again", nameOf(f.fds[0]))
		}
	}
	c.reads.close()
	return err
}

func pendingIn(fd int) int {
	n, _ := unix.IoctlGetInt(fd, bytesPending)
	return n
}
