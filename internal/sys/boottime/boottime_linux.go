package boottime

// On Linux, this package must not import os, strings or x/sys/unix, because package guard depends
// on it and must be initialised before the store client libraries.
import (
	"syscall"
	"time"
	"unsafe"
)

const clockMonotonic, clockBoottime = 1, 7

func now() time.Duration {
	t, ok := read(clockBoottime)
	if !ok {
		t, _ = read(clockMonotonic) // a clock stuck at 0 would never reach a deadline
	}
	return t
}

func countsSuspend() bool {
	_, ok := read(clockBoottime)
	return ok
}

func read(clock uintptr) (time.Duration, bool) {
	var ts syscall.Timespec
	_, _, errno := syscall.RawSyscall(syscall.SYS_CLOCK_GETTIME, clock, uintptr(unsafe.Pointer(&ts)), 0)
	return time.Duration(ts.Nano()), errno == 0
}

func readBootID() string {
	fd, err := syscall.Open("/proc/sys/kernel/random/boot_id", syscall.O_RDONLY|syscall.O_CLOEXEC, 0)
	if err != nil {
		return ""
	}
	defer syscall.Close(fd)

	var uuid [36]byte
	n, _ := syscall.Read(fd, uuid[:])
	return string(uuid[:max(n, 0)])
}
