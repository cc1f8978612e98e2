package boottime

import (
	"time"

	"golang.org/x/sys/unix"
)

// now reads mach_continuous_time. CLOCK_MONOTONIC counts sleep too, but libc computes it from the
// wall clock.
func now() time.Duration {
	var ts unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_MONOTONIC_RAW, &ts)
	return time.Duration(ts.Nano())
}

func countsSuspend() bool { return true }

func readBootID() string {
	id, _ := unix.Sysctl("kern.bootsessionuuid")
	return id
}
