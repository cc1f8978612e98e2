package output

import (
	"io"
	"os"
	"strconv"
	"sync"

	"golang.org/x/sys/unix"

	"github.com/lockrun/lockrun/internal/ui"
)

// file is a regular file that the command writes to directly, and from which lockrun reads the
// output back.
//
// lockrun reads from the position at which the command started writing to the command's current
// file offset. In a shared log, this includes lines that other programs appended in the meantime.
type file struct {
	stream   stream
	reader   *os.File
	writers  []int // descriptors whose file offset lockrun shares with the command
	appends  bool
	reopened bool // the command opens the file itself; see Tail.Log

	start, size, firstOffset int64 // write position, file size and descriptor offset before the command started

	mu       sync.Mutex // serializes readEnd
	follower *follower  // set if all data appended to the file is captured; see Tail.Follow
}

// fileTail is the last part of the command's output, as read back from a file.
type fileTail struct {
	text     []byte
	fullDisk bool
}

// openForReadBack opens the output destination o for reading. It returns nil unless o is a readable
// regular file. writers are the descriptors through which the command writes to that file.
func openForReadBack(o outlet, s stream, writers []*os.File) *file {
	flags, err := unix.FcntlInt(uintptr(o.fd), unix.F_GETFL, 0)
	if err != nil || !o.is(unix.S_IFREG) {
		return nil
	}

	var reader int
	if flags&unix.O_ACCMODE == unix.O_WRONLY {
		reader, err = unix.Open("/proc/self/fd/"+strconv.Itoa(o.fd), unix.O_RDONLY|unix.O_CLOEXEC|unix.O_NONBLOCK, 0)
	} else {
		reader, err = unix.FcntlInt(uintptr(o.fd), unix.F_DUPFD_CLOEXEC, 0)
	}
	if err != nil {
		return nil
	}

	f := &file{stream: s, reader: os.NewFile(uintptr(reader), "output"), appends: flags&unix.O_APPEND != 0, size: o.stat.Size}
	for _, w := range writers {
		f.writers = append(f.writers, ui.FdOf(w))
	}

	f.firstOffset = f.offset()
	f.start = f.firstOffset
	if f.appends {
		f.start = f.size
	}
	return f
}

// offset returns the highest current file offset among f.writers.
func (f *file) offset() (furthest int64) {
	for _, fd := range f.writers {
		at, _ := unix.Seek(fd, 0, io.SeekCurrent)
		furthest = max(furthest, at)
	}
	return furthest
}

// readEnd returns the last bytes that the command has written, up to limit.
func (f *file) readEnd(limit int) fileTail {
	f.mu.Lock()
	defer f.mu.Unlock()

	offset := f.offset() // get the offset before Stat, or a concurrent write would look like a truncation
	info, err := f.reader.Stat()
	if err != nil {
		return fileTail{}
	}

	var disk unix.Statfs_t
	err = unix.Fstatfs(ui.FdOf(f.reader), &disk)
	return fileTail{text: f.text(info.Size(), offset, limit), fullDisk: err == nil && disk.Blocks > 0 && disk.Bavail <= 0}
}

// text returns up to limit bytes from the end of the command's output. size is the file's current
// size, and offset is the current position of the descriptors that the command writes to.
func (f *file) text(size, offset int64, limit int) []byte {
	if f.follower != nil {
		f.follower.update(size, limit)

		// f.follower has the latest output unless the log was truncated, for example by logrotate.
		// After a truncation, the code below locates the output by its file offset. That is
		// impossible if the command reopened the log or never moved the offset, so in those cases
		// return what f.follower read before the truncation.
		if !f.follower.truncated || f.reopened || offset == f.firstOffset {
			return f.follower.text
		}
	}

	start, end := f.start, offset
	switch {
	case size < f.size || size < end: // the file was truncated, by logrotate or by a redirection such as >/dev/stderr
		if f.reopened {
			return nil // a rotated log may contain only other programs' lines
		}
		start, end = 0, size
	case size > f.size && !f.appends: // writes through a reopened /dev/stderr do not move the shared offset
		end = size
	}

	return readRange(f.reader, start, end, limit)
}
