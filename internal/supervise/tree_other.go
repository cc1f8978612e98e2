//go:build unix && !linux

package supervise

import (
	"syscall"

	"golang.org/x/sys/unix"
)

// Without a subreaper and /proc, the tree is just the command's process group.

func threadID() int { return 0 }

func becomeSubreaper() {}

func procIsOurs() bool { return false }

func (t *Tree) children() []int { return nil }

func (t *Tree) countLeft() int {
	if unix.Kill(-t.pid, 0) == unix.ESRCH {
		return 0
	}
	return 1
}

// descendants returns one entry that stands for the whole group.
func (t *Tree) descendants() []proc {
	if t.ended && t.countLeft() > 0 {
		return []proc{{pgrp: t.pid}}
	}
	return nil
}

type proc struct{ pgrp int }

func (p proc) signal(sig syscall.Signal) error { return unix.Kill(-p.pgrp, sig) }
