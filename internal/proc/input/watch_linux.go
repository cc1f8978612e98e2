package input

import (
	"strconv"

	"golang.org/x/sys/unix"
)

const bytesPending = unix.TIOCINQ

// readWatch asks inotify(7) whether anybody has read from some pipes. Their levels do not show that: a pipe may be empty before
// and after a try, or full both times. A read that finds nothing is not reported.
type readWatch struct{ fd int }

// watchReads returns nil if there is nothing to watch, or the system does not allow it.
func watchReads(pipes map[int]int) *readWatch {
	if len(pipes) == 0 {
		return nil
	}

	fd, err := unix.InotifyInit1(unix.IN_CLOEXEC | unix.IN_NONBLOCK)
	if err != nil {
		return nil
	}

	for pipe := range pipes {
		_, _ = unix.InotifyAddWatch(fd, "/proc/self/fd/"+strconv.Itoa(pipe), unix.IN_ACCESS) // not for another user's pipe
	}
	return &readWatch{fd: fd}
}

func (w *readWatch) happened() bool { return w != nil && pendingIn(w.fd) > 0 }

func (w *readWatch) close() {
	if w != nil {
		unix.Close(w.fd)
	}
}
