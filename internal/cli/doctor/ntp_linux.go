package doctor

import (
	"time"

	"golang.org/x/sys/unix"
)

// kernelClock reads the kernel's NTP state. This needs no privilege, but some containers block the
// system call.
func kernelClock() (synced bool, maxError time.Duration, err error) {
	var t unix.Timex
	state, err := unix.Adjtimex(&t)
	return state != unix.TIME_ERROR && t.Status&unix.STA_UNSYNC == 0, time.Duration(t.Maxerror) * time.Microsecond, err
}
