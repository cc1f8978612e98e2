package input

import (
	"encoding/binary"

	"golang.org/x/sys/unix"
)

const bytesPending = unix.TIOCINQ

// readWatch uses inotify(7) to detect whether the command has read data from any of a set of pipes.
// Comparing the number of buffered bytes before and after the command runs is not enough, because
// the writer may have added as many bytes as the command consumed. Reads that return no data are
// not reported.
type readWatch struct {
	fd    int
	pipes map[int]int // file descriptors, by watch descriptor
}

// watchReads uses inotify to detect reads from pipes. The map's keys are the file descriptors, and
// its values are ignored. It returns nil if the map is empty or inotify is unavailable.
func watchReads(pipes map[int]int) *readWatch {
	if len(pipes) == 0 {
		return nil
	}

	fd, err := unix.InotifyInit1(unix.IN_CLOEXEC | unix.IN_NONBLOCK)
	if err != nil {
		return nil
	}

	w := &readWatch{fd: fd, pipes: map[int]int{}}
	for pipe := range pipes {
		if watch, err := unix.InotifyAddWatch(fd, procPath(pipe), unix.IN_ACCESS); err == nil { // fails for another user's pipe
			w.pipes[watch] = pipe
		}
	}
	return w
}

// first consumes the oldest inotify event, and returns the descriptor of the pipe that was read.
func (w *readWatch) first() (fd int, found bool) {
	if w == nil {
		return 0, false
	}

	var event [unix.SizeofInotifyEvent]byte // starts with the watch descriptor
	if _, err := unix.Read(w.fd, event[:]); err != nil {
		return 0, false
	}
	return w.pipes[int(binary.NativeEndian.Uint32(event[:]))], true
}

func (w *readWatch) close() {
	if w != nil {
		unix.Close(w.fd)
	}
}
