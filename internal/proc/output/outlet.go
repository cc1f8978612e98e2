package output

import (
	"github.com/mattn/go-isatty"
	"golang.org/x/sys/unix"

	"github.com/lockrun/lockrun/internal/ui"
)

// outlet is where lockrun's own stdout or stderr leads.
type outlet struct {
	fd   int
	stat unix.Stat_t // zero if the descriptor is not open
}

func outletOf(fd int) outlet {
	o := outlet{fd: fd}
	_ = unix.Fstat(fd, &o.stat)
	return o
}

func (o outlet) is(kind uint32) bool { return uint32(o.stat.Mode)&unix.S_IFMT == kind }

// hasReader reports whether a write can fail only because another process has left.
func (o outlet) isPipeOrSocket() bool { return o.is(unix.S_IFIFO) || o.is(unix.S_IFSOCK) }

// hangupPoll asks poll(2) whether the reader has left. That is reported without being asked for, and a negative descriptor never is.
func (o outlet) hangupPoll() unix.PollFd {
	if !o.isPipeOrSocket() {
		return unix.PollFd{Fd: -1}
	}
	return unix.PollFd{Fd: int32(o.fd)}
}

// refuses reports whether each write fails already, as to /dev/full or to a pipe that nobody reads.
func (o outlet) rejectsWrites() bool {
	if o.is(unix.S_IFCHR) && !isatty.IsTerminal(uintptr(o.fd)) {
		_, err := unix.Write(o.fd, nil)
		return err == unix.ENOSPC || err == unix.EBADF || err == unix.EIO // not EINVAL, which may mean only the length
	}

	n, _ := unix.Poll([]unix.PollFd{o.hangupPoll()}, 0)
	return n > 0
}

// copyPermissions lets the same users open a pipe that may open the outlet. A job that changes its user needs that for /dev/stdout.
func (o outlet) copyPermissions(pipe int) {
	if o.is(unix.S_IFSOCK) { // nobody can open that
		return
	}

	const owner = 0o600 // we may stay the owner
	_ = unix.Fchmod(pipe, uint32(o.stat.Mode)&0o022|owner)
	_ = unix.Fchown(pipe, int(o.stat.Uid), int(o.stat.Gid))
}

// await waits until a pipe can be read, or wake is closed. It returns false as soon as the outlet's reader has left. The pipe
// has to be closed then, so that the next write to it gets SIGPIPE, and not the one after that. wake may be negative.
func (o outlet) await(pipe, wake int) (hasReader bool) {
	fds := []unix.PollFd{o.hangupPoll(), {Fd: int32(pipe), Events: unix.POLLIN}, {Fd: int32(wake), Events: unix.POLLIN}}

	for {
		if _, err := unix.Poll(fds, -1); err != unix.EINTR {
			return fds[0].Revents == 0
		}
	}
}

// write reports whether to go on. A reader that has left misses nothing, so that is no error. After any other failure the
// writer must be able to go on too, as it could without the pipe.
func (o outlet) write(text []byte) (hasReader bool, _ error) {
	if len(text) == 0 {
		return true, nil
	}

	// One call takes it all as a rule, and needs no copy.
	n, _ := unix.Write(o.fd, text)
	err := ui.WriteRaw(o.fd, string(text[max(n, 0):]))
	if err != nil && o.isPipeOrSocket() {
		return false, nil
	}
	return true, err
}
