package seccomp

import (
	"fmt"
	"runtime"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Refusal makes a system call fail.
type Refusal struct {
	Call  uint32
	With  map[int]uint32 // only if the arguments at these positions have these values
	Errno syscall.Errno
}

var (
	// Prctl rejects every prctl call, as AWS Lambda does.
	Prctl = Refusal{Call: unix.SYS_PRCTL, Errno: unix.EPERM}

	// Subreaper rejects PR_SET_CHILD_SUBREAPER, as older versions of QEMU and gVisor do.
	Subreaper = Refusal{Call: unix.SYS_PRCTL, With: map[int]uint32{0: unix.PR_SET_CHILD_SUBREAPER}, Errno: unix.EINVAL}

	// DeathSignal rejects PR_SET_PDEATHSIG, but no other prctl call.
	DeathSignal = Refusal{Call: unix.SYS_PRCTL, With: map[int]uint32{0: unix.PR_SET_PDEATHSIG}, Errno: unix.EINVAL}

	// BootClock rejects CLOCK_BOOTTIME, the clock that includes time spent in suspend.
	BootClock = Refusal{Call: unix.SYS_CLOCK_GETTIME, With: map[int]uint32{0: unix.CLOCK_BOOTTIME}, Errno: unix.EINVAL}

	// FileLocks rejects open file description (OFD) locks, to simulate macOS and FreeBSD.
	FileLocks = []Refusal{
		{Call: unix.SYS_FCNTL, With: map[int]uint32{1: unix.F_OFD_GETLK}, Errno: unix.EINVAL},
		{Call: unix.SYS_FCNTL, With: map[int]uint32{1: unix.F_OFD_SETLK}, Errno: unix.EINVAL},
	}
)

// Do calls start on a dedicated thread with a seccomp filter, which child processes inherit. The
// thread exits afterwards.
func Do(refusals []Refusal, start func() error) error {
	done := make(chan error)
	go func() {
		runtime.LockOSThread()

		if err := install(filter(refusals)); err != nil {
			done <- fmt.Errorf("cannot install a seccomp filter: %w", err)
			return
		}
		done <- start()
	}()
	return <-done
}

func install(code []unix.SockFilter) error {
	if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
		return err
	}

	program := &unix.SockFprog{Len: uint16(len(code)), Filter: &code[0]}
	_, _, errno := syscall.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, 0, uintptr(unsafe.Pointer(program)))
	if errno != 0 {
		return errno
	}
	return nil
}

// filter builds a BPF program that compares 32-bit words of struct seccomp_data. It assumes a
// little-endian machine.
func filter(refusals []Refusal) (code []unix.SockFilter) {
	const callOffset, argumentsOffset, argumentSize = 0, 16, 8

	for _, r := range refusals {
		words := map[uint32]uint32{callOffset: r.Call}
		for position, value := range r.With {
			words[uint32(argumentsOffset+argumentSize*position)] = value
		}

		toNext := uint8(2*len(words) - 1)
		for offset, value := range words {
			code = append(code,
				unix.SockFilter{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS, K: offset},
				unix.SockFilter{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: value, Jf: toNext})
			toNext -= 2
		}
		code = append(code, unix.SockFilter{Code: unix.BPF_RET, K: unix.SECCOMP_RET_ERRNO | uint32(r.Errno)})
	}

	return append(code, unix.SockFilter{Code: unix.BPF_RET, K: unix.SECCOMP_RET_ALLOW})
}
