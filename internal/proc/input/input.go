// Package input gives each try of a command the same input, or says that it cannot. Otherwise a second try would read only what
// the first has left, and could succeed on nothing.
//
// The input is stdin, and each other descriptor that the command inherits only for reading, like that of <(...).
package input

import (
	"errors"
	"fmt"
	"io"
	"os"

	"golang.org/x/sys/unix"

	"github.com/lockrun/lockrun/internal/proc/process"
	"github.com/lockrun/lockrun/internal/ui"
)

// ErrTaken means that a try has read what nobody can read again.
var ErrTaken = errors.New("it has read its input from a pipe; give it a file instead")

// Mark is where the input stood before the first try. The zero value has no input.
type Mark struct {
	offsets map[int]int64 // of the files, by descriptor
	pending map[int]int   // the bytes in each pipe or socket
	reads   *readWatch    // of those; may be nil
}

// NewMark notes the state of the input. It reads none of it.
func NewMark(stdin *os.File) Mark {
	m := Mark{offsets: map[int]int64{}, pending: map[int]int{}}
	m.add(ui.FdOf(stdin))

	for _, fd := range process.Inherited() {
		if flags, err := unix.FcntlInt(uintptr(fd), unix.F_GETFL, 0); err == nil && flags&unix.O_ACCMODE == unix.O_RDONLY {
			m.add(fd)
		}
	}

	m.reads = watchReads(m.pending)
	return m
}

// add leaves out a terminal, where a person can type again.
func (m Mark) add(fd int) {
	var stat unix.Stat_t
	if unix.Fstat(fd, &stat) != nil {
		return
	}

	switch stat.Mode & unix.S_IFMT {
	case unix.S_IFREG, unix.S_IFBLK:
		if offset, err := unix.Seek(fd, 0, io.SeekCurrent); err == nil {
			m.offsets[fd] = offset
		}
	case unix.S_IFIFO, unix.S_IFSOCK:
		m.pending[fd] = pendingIn(fd)
	}
}

// Rewind prepares the input for another try.
func (m Mark) Rewind() error {
	if m.reads.happened() {
		return ErrTaken
	}
	for fd, before := range m.pending {
		if pendingIn(fd) < before {
			return ErrTaken
		}
	}

	for fd, offset := range m.offsets {
		if _, err := unix.Seek(fd, offset, io.SeekStart); err != nil {
			return fmt.Errorf("its input cannot be read again: %w", err)
		}
	}
	return nil
}

// Close frees what the mark holds.
func (m Mark) Close() { m.reads.close() }

func pendingIn(fd int) int {
	n, _ := unix.IoctlGetInt(fd, bytesPending)
	return n
}
