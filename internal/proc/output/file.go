package output

import (
	"io"
	"os"
	"strconv"
	"sync"

	"golang.org/x/sys/unix"

	"github.com/lockrun/lockrun/internal/ui"
)

// file is a regular file that the command writes to by itself. Its output begins where the first write would have gone, and
// ends at the offset of its descriptors. So in a log that others append to, only their lines in between are mistaken for it.
type file struct {
	stream   stream
	reader   *os.File
	writers  []int // the descriptors that the command shares with us
	appends  bool
	reopened bool // the command writes through a descriptor of its own; see Tail.Log

	start, size, firstOffset int64 // before the command

	mu       sync.Mutex // serializes readEnd
	follower *follower  // nil unless everything that is appended counts as output
}

// ending is the end of the output in a file.
type fileTail struct {
	text     []byte
	fullDisk bool
}

// openForReadBack returns nil unless the outlet is a regular file that can be read. writers are its descriptors.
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

// offset returns where the latest write through one of the descriptors has ended.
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

	offset := f.offset() // before Stat, or a concurrent write would look like a truncation
	info, err := f.reader.Stat()
	if err != nil {
		return fileTail{}
	}

	var disk unix.Statfs_t
	err = unix.Fstatfs(ui.FdOf(f.reader), &disk)
	return fileTail{text: f.text(info.Size(), offset, limit), fullDisk: err == nil && disk.Blocks > 0 && disk.Bavail <= 0}
}

// text selects the command's output, given the file's current size and the offset of the shared descriptors.
func (f *file) text(size, offset int64, limit int) []byte {
	if f.follower != nil {
		f.follower.update(size, limit)

		// A command that writes through the shared descriptors is still captured after a truncation, as without a follower.
		if !f.follower.truncated || f.reopened || offset == f.firstOffset {
			return f.follower.text
		}
	}

	start, end := f.start, offset
	switch {
	case size < f.size || size < end: // it was truncated, by logrotate or by a write to /dev/stderr
		start, end = 0, size
	case size > f.size && !f.appends: // such a write does not move our offset
		end = size
	}

	return readRange(f.reader, start, end, limit)
}
