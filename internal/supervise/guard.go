//go:build unix

package supervise

import (
	"encoding/binary"
	"fmt"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// The guard's protocol. Its environment is the marker alone, "LOCKRUN_GUARD=pid:pgrp:descriptors:owner"; descriptor 0 is
// the pipe, and then come those to keep. Each message is two integers of 64 bits in the machine's order, so that a write is
// never split: the kind and a value. The end of the pipe means that lockrun has died.
//
// The guard starts before the command, which could otherwise freeze lockrun and run past the lease. The command's process
// writes its own pid to the pipe before it calls exec.
const (
	guardMarker = "LOCKRUN_GUARD="
	guardName   = "job-guard"

	msgDeadline       = 1 // the tree has to be dead by then, in milliseconds of the boot clock; negative: never
	msgStandDown      = 2 // leave without doing anything
	msgCommandStarted = 3 // the command's pid, which is also its group
	msgCommandEnded   = 4 // the command was reaped, so its pid may be reused

	messageSize = 16
)

// writeMessage never blocks. reap notices a dead guard.
func writeMessage(fd, kind int, value int64) {
	var b [messageSize]byte
	binary.NativeEndian.PutUint64(b[:], uint64(kind))
	binary.NativeEndian.PutUint64(b[8:], uint64(value))
	unix.Write(fd, b[:])
}

// guard is lockrun's handle on the guard. Only the loop uses it.
type guard struct {
	pid    int // 0: none runs
	pipe   int // where we write; 0: none
	deaths int
}

// maxGuardDeaths bounds the attempts on a system where no guard can live.
const maxGuardDeaths = 10

// protect starts a guard, and warns if it cannot.
func (t *Tree) protect() {
	if !guarded {
		return
	}
	if err := t.startGuard(); err != nil {
		t.warnf("no guard could be started (%v): if lockrun is killed, the command's children may keep running", err)
	}
}

func (t *Tree) startGuard() error {
	var p [2]int
	if err := pipe(&p); err != nil {
		return fmt.Errorf("pipe: %w", err)
	}
	defer unix.Close(p[0])
	unix.SetNonblock(p[1], true)
	fds := []int{p[0]}
	for _, f := range t.job.Keep {
		fds = append(fds, int(f.Fd()))
	}
	pid, err := spawnGuard(fmt.Sprintf("%s%d:%d:%d:%s", guardMarker, t.self, t.ownGroup, len(fds), t.job.Owner), fds)
	if err != nil {
		unix.Close(p[1])
		return err
	}
	t.guard.pid, t.guard.pipe = pid, p[1]
	t.deadline.attach(p[1])
	if t.pid > 0 && !t.ended {
		writeMessage(p[1], msgCommandStarted, int64(t.pid))
	}
	return nil
}

// guardDied replaces a guard that somebody killed.
func (t *Tree) guardDied(st syscall.WaitStatus) {
	t.dropGuard()
	if t.guard.deaths++; t.guard.deaths >= maxGuardDeaths {
		t.warnf("the guard keeps dying: if lockrun is killed too, the command's children may keep running")
		return
	}
	if st.Signaled() {
		t.warnf("the guard was killed; starting another")
	}
	t.protect()
}

func (t *Tree) dropGuard() {
	t.deadline.attach(0)
	unix.Close(t.guard.pipe)
	t.guard.pid, t.guard.pipe = 0, 0
}

// dismissGuard kills the guard. Close reaps it later, so the release need not wait. The message covers the case that lockrun
// is killed between the two steps.
func (t *Tree) dismissGuard() {
	if t.guard.pid == 0 {
		return
	}
	writeMessage(t.guard.pipe, msgStandDown, 0)
	unix.Kill(t.guard.pid, unix.SIGKILL)
	t.dismissed = t.guard.pid
	t.dropGuard()
}

// millis is rounded up, so that the guard never acts before lockrun itself would.
func millis(d time.Duration) int64 { return int64(d/time.Millisecond) + 1 }
