package main

import "golang.org/x/sys/unix"

// setLockAndWait is the fcntl command for an open file description lock. Unlike a POSIX lock, that
// lock survives when this process closes another descriptor of the same file.
const setLockAndWait = unix.F_OFD_SETLKW
