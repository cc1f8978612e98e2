//go:build !linux

package main

import "golang.org/x/sys/unix"

// The torture test needs Linux. This POSIX lock only lets the package compile on other systems.
const setLockAndWait = unix.F_SETLKW
