package output

import (
	"github.com/mattn/go-isatty"
	"golang.org/x/sys/unix"

	"github.com/lockrun/lockrun/internal/ui"
)

// outlet is the file, pipe or device that lockrun's own stdout or stderr refers to.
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

// isPipeOrSocket reports whether o is a pipe or socket. For those, a write error only means that
// the reader has closed its end.
func (o outlet) isPipeOrSocket() bool { return o.is(unix.S_IFIFO) || o.is(unix.S_IFSOCK) }

// hangupPoll returns a poll(2) entry that becomes ready when the reader of o closes its end. Events
// is empty because poll always reports POLLERR and POLLHUP. If o is not a pipe or socket, the entry
// has descriptor -1, which poll ignores.
func (o outlet) hangupPoll() unix.PollFd {
	if !o.isPipeOrSocket() {
		return unix.PollFd{Fd: -1}
	}
	return unix.PollFd{Fd: int32(o.fd)}
}

// rejectsWrites reports whether every write to o would fail, as with /dev/full or a pipe without a
// reader.
func (o outlet) rejectsWrites() bool {
	if o.is(unix.S_IFCHR) && !isatty.IsTerminal(uintptr(o.fd)) {
		_, err := unix.Write(o.fd, nil)
		return err == unix.ENOSPC || err == unix.EBADF || err == unix.EIO // EINVAL may only mean that the device rejects zero-length writes
	}

	n, _ := unix.Poll([]unix.PollFd{o.hangupPoll()}, 0)
	return n > 0
}

// copyPermissions gives pipe the owner, group and write permissions of o. A job that switches to
// another user can then open /dev/stdout, as it could without the pipe.
func (o outlet) copyPermissions(pipe int) {
	if o.is(unix.S_IFSOCK) { // a socket cannot be opened through /dev/stdout anyway
		return
	}

	const owner = 0o600 // keep owner access, because lockrun's user remains the owner if Fchown fails
	_ = unix.Fchmod(pipe, uint32(o.stat.Mode)&0o022|owner)
	_ = unix.Fchown(pipe, int(o.stat.Uid), int(o.stat.Gid))
}

// await waits for the job's output. It returns true when `pipe` is readable, or when the wait is
// interrupted by closing the write end of the pipe `wake`. Pass -1 for `wake` if it is not needed.
//
// It returns false if the reader of lockrun's own output (o) has gone away. The caller must then
// close `pipe`, so that the job gets SIGPIPE on its next write, as it would without lockrun.
func (o outlet) await(pipe, wake int) (hasReader bool) {
	fds := []unix.PollFd{o.hangupPoll(), {Fd: int32(pipe), Events: unix.POLLIN}, {Fd: int32(wake), Events: unix.POLLIN}}

	for {
		if _, err := unix.Poll(fds, -1); err != unix.EINTR {
			return fds[0].Revents == 0
		}
	}
}

// write writes text to o. If the reader of o has closed its end, hasReader is false and the error
// is nil. After any other failure, such as a full disk, hasReader stays true, so that the caller
// keeps copying and the job is not killed by SIGPIPE.
func (o outlet) write(text []byte) (hasReader bool, _ error) {
	if len(text) == 0 {
		return true, nil
	}

	// Try a direct write first. It usually writes everything, which avoids copying text to a
	// string.
	n, _ := unix.Write(o.fd, text)
	err := ui.WriteRaw(o.fd, string(text[max(n, 0):]))
	if err != nil && o.isPipeOrSocket() {
		return false, nil
	}
	return true, err
}
