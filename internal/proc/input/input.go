// Package input gives each try of a command the same input, or says that it cannot. Otherwise a second try would read only what
// the first has left, and could succeed on nothing.
//
// The input is stdin, and each other descriptor that the command inherits only for reading, like that of <(...).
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

// Mark is where the input stood before the first try. The zero value has no input.
type Mark struct {
	files   []*file
	pending map[int]int // the bytes in each pipe or socket
	reads   *readWatch  // of those; may be nil
}

// NewMark notes the state of the input. It reads none of it.
func NewMark(stdin *os.File) Mark {
	m := Mark{pending: map[int]int{}}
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
func (m *Mark) add(fd int) {
	var stat unix.Stat_t
	if unix.Fstat(fd, &stat) != nil {
		return
	}

	switch stat.Mode & unix.S_IFMT {
	case unix.S_IFREG, unix.S_IFBLK:
		m.addFile(fd)
	case unix.S_IFIFO, unix.S_IFSOCK:
		m.pending[fd] = pendingIn(fd)
	}
}

func (m *Mark) addFile(fd int) {
	for _, f := range m.files {
		if shareOffset(f.fds[0], fd) {
			f.fds = append(f.fds, fd)
			return
		}
	}

	if offset, err := unix.Seek(fd, 0, io.SeekCurrent); err == nil {
		m.files = append(m.files, &file{fds: []int{fd}, start: offset})
	}
}

// CheckPipes returns an error if data was read from a pipe or socket. The reader may be any process that shares it.
func (m Mark) CheckPipes() error {
	if fd, found := m.reads.first(); found {
		return consumedError(fd)
	}
	for _, fd := range slices.Sorted(maps.Keys(m.pending)) {
		if pendingIn(fd) < m.pending[fd] {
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

// Replay lets the next try read each file from where the first try began. Call it immediately before that try, because other
// processes can move a shared offset at any time.
func (m Mark) Replay() error {
	for _, f := range m.files {
		if err := f.replay(); err != nil {
			return replayError(f, err)
		}
	}
	return nil
}

// Err returns a read error that truncated the replayed input of the last try.
func (m Mark) Err() error {
	for _, f := range m.files {
		if f.feed != nil && len(f.feed.failed) > 0 {
			return replayError(f, <-f.feed.failed)
		}
	}
	return nil
}

func replayError(f *file, err error) error {
	return fmt.Errorf("cannot read the file on %s again: %w", nameOf(f.fds[0]), ui.Cause(err))
}

// Close restores the inherited descriptors and stops watching the pipes.
func (m Mark) Close() {
	for _, f := range m.files {
		f.restore()
	}
	m.reads.close()
}

func pendingIn(fd int) int {
	n, _ := unix.IoctlGetInt(fd, bytesPending)
	return n
}
