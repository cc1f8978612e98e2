package boottime

// Package guard uses this package, so it must not import os, strings or x/sys/unix.
import (
	"syscall"
	"time"
	"unsafe"
)

const clockBoottime = 7

func now() time.Duration {
	var ts syscall.Timespec
	syscall.RawSyscall(syscall.SYS_CLOCK_GETTIME, clockBoottime, uintptr(unsafe.Pointer(&ts)), 0)
	return time.Duration(ts.Nano())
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
