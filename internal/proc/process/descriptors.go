package process

import (
	"os"
	"slices"
	"strconv"
	"syscall"

	"golang.org/x/sys/unix"
)

// Detach replaces stdin, stdout and stderr, so that their readers do not wait for this process.
func Detach() {
	null, err := os.OpenFile(os.DevNull, os.O_RDWR, 0)
	if err != nil {
		null, err = emptyPipe() // a bare root has no /dev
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

// HideFiles keeps inherited descriptors from our children, which would otherwise hold the caller's lock files and pipes open.
func HideFiles() { hideFiles("/dev/fd") }

func hideFiles(list string) {
	for _, fd := range descriptors(list) {
		if fd > 2 {
			syscall.CloseOnExec(fd)
		}
	}
}

// Inherited returns the descriptors above 2 that a child would inherit. Go opens none such, so they are from our parent.
func Inherited() []int {
	return slices.DeleteFunc(descriptors("/dev/fd"), func(fd int) bool {
		flags, err := unix.FcntlInt(uintptr(fd), unix.F_GETFD, 0)
		return fd <= 2 || err != nil || flags&unix.FD_CLOEXEC != 0
	})
}

// descriptors returns those that may be open. Linux has no list without /proc, and FreeBSD's ends at 2 unless fdescfs
// is mounted. A true list has the descriptor that it is read with.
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

	const highestGuess = 1 << 14 // the limit may be a billion
	fds = make([]int, highestGuess)
	for i := range fds {
		fds[i] = i
	}
	return fds
}
