package main

import "golang.org/x/sys/unix"

// adoptOrphans makes this process a child subreaper if on is 1, and clears that attribute if on is 0.
func adoptOrphans(on uintptr) error { return unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, on, 0, 0, 0) }
