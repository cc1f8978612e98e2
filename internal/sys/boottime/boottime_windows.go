package boottime

import (
	"time"

	"golang.org/x/sys/windows"
)

// now reads GetTickCount64, which counts sleep and advances about every 16 ms.
func now() time.Duration { return windows.DurationSinceBoot() }

func countsSuspend() bool { return true }

func readBootID() string { return "" }
