//go:build unix && !linux

package boottime

import (
	"time"

	"golang.org/x/sys/unix"
)

func now() time.Duration {
	var ts unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_MONOTONIC, &ts) // it counts sleep on macOS
	return time.Duration(ts.Nano())
}

func readBootID() string {
	id, _ := unix.Sysctl("kern.bootsessionuuid") // macOS has it
	return id
}
