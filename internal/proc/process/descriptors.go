package process

import (
	"os"
	"slices"
	"strconv"
	"syscall"

	"golang.org/x/sys/unix"
)

// Detach redirects stdin, stdout and stderr to /dev/null, so that readers of the output see EOF
// while this process keeps running.
func Detach() {
	null, err := os.OpenFile(os.DevNull, os.O_RDWR, 0)
	if err != nil {
		null, err = emptyPipe() // a minimal chroot or container may have no /dev
	}
	if err != nil {
		return
	}
	defer null.Close()

	for fd := range 3 {
		_ = unix.Dup2(int(null.Fd()), fd)
	}
}

func emptyPipe() (*os.File, error) {
	r, w, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	return r, w.Close()
}

// HideFiles marks all descriptors above 2 as close-on-exec. Child processes would otherwise hold
// open the lock files and pipes that lockrun inherited.
func HideFiles() { hideFiles("/dev/fd") }

func hideFiles(list string) {
	for _, fd := range descriptors(list) {
		if fd > 2 {
			syscall.CloseOnExec(fd)
		}
	}
}

// LeaveCaller changes to the root directory and closes the inherited descriptors above 2, so that a
// background process does not prevent an unmount, or hold a pipe or lock file open.
func LeaveCaller() {
	_ = os.Chdir("/")
	for _, fd := range Inherited() {
		unix.Close(fd)
	}
}

// Inherited returns the descriptors above 2 that are not close-on-exec. They must have come from
// the parent process, because Go opens all files with close-on-exec.
func Inherited() []int {
	return slices.DeleteFunc(descriptors("/dev/fd"), func(fd int) bool {
		flags, err := unix.FcntlInt(uintptr(fd), unix.F_GETFD, 0)
		return fd <= 2 || err != nil || flags&unix.FD_CLOEXEC != 0
	})
}

// descriptors returns the file descriptors that may be open. `list` is the path of a directory that
// lists them, normally /dev/fd.
//
// The directory is missing on Linux without /proc, and shows only 0 to 2 on FreeBSD without
// fdescfs. The listing is therefore trusted only if it includes the descriptor used to read it.
// Otherwise descriptors returns every number up to a fixed limit.
func descriptors(list string) (fds []int) {
	if dir, err := os.Open(list); err == nil {
		defer dir.Close()

		names, _ := dir.Readdirnames(0)
		for _, name := range names {
			fd, _ := strconv.Atoi(name)
			fds = append(fds, fd)
		}
		if slices.Contains(fds, int(dir.Fd())) {
			return fds
		}
	}

	const highestGuess = 1 << 14 // RLIMIT_NOFILE can be a billion, which is too many to try
	fds = make([]int, highestGuess)
	for i := range fds {
		fds[i] = i
	}
	return fds
}
