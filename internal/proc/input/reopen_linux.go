package input

import (
	"bytes"
	"errors"
	"io"
	"os"
	"strconv"

	"golang.org/x/sys/unix"
)

// reopen opens original's file again, with an independent offset. It works even if the file has
// been renamed or deleted. It fails if /proc is unavailable, or if the current user lacks
// permission to open the file.
func reopen(original *os.File, offset int64) (*os.File, error) {
	// Do not reopen a locked file. The lock belongs to the original descriptor, so a retried
	// command that locks the reopened file would block forever.
	if info, _ := os.ReadFile("/proc/self/fdinfo/" + strconv.Itoa(int(original.Fd()))); bytes.Contains(info, []byte("\nlock:")) {
		return nil, errors.New("the file is locked")
	}

	flags, err := unix.FcntlInt(original.Fd(), unix.F_GETFL, 0)
	if err != nil {
		return nil, err
	}

	f, err := os.OpenFile(procPath(int(original.Fd())), flags&(unix.O_ACCMODE|unix.O_APPEND), 0)
	if err != nil {
		return nil, err
	}
	if _, err := f.Seek(offset, io.SeekStart); err != nil {
		f.Close()
		return nil, err
	}
	return f, nil
}

func procPath(fd int) string { return "/proc/self/fd/" + strconv.Itoa(fd) }

// shareOffset reports whether two descriptors are known to refer to one open file description.
func shareOffset(a, b int) bool {
	// Call kcmp(2) only if both descriptors refer to the same inode, because a seccomp filter may
	// kill the process for making that system call.
	var statA, statB unix.Stat_t
	if unix.Fstat(a, &statA) != nil || unix.Fstat(b, &statB) != nil || statA.Dev != statB.Dev || statA.Ino != statB.Ino {
		return false
	}

	const kcmpFile = 0
	pid := uintptr(os.Getpid())
	order, _, errno := unix.Syscall6(unix.SYS_KCMP, pid, pid, kcmpFile, uintptr(a), uintptr(b), 0)
	return errno == 0 && order == 0
}
