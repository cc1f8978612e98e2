package input

import (
	"encoding/binary"

	"golang.org/x/sys/unix"
)

const bytesPending = unix.TIOCINQ

// readWatch asks inotify(7) whether anybody has read from some pipes. Their levels do not show that: a pipe may be empty before
// and after a try, or full both times. A read that finds nothing is not reported.
type readWatch struct {
	fd    int
	pipes map[int]int // file descriptors, by watch descriptor
}

// watchReads returns nil if there is nothing to watch, or the system does not allow it.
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

// first consumes the oldest event, and returns the descriptor of the pipe that was read.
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
