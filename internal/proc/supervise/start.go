//go:build unix

package supervise

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/lockrun/lockrun/internal/proc/guard"
	"github.com/lockrun/lockrun/internal/sys/boottime"
)

// ErrTooLate means that the command was not started because the deadline for killing it had already
// passed. It is wrapped in a StartError. Test for this error instead of checking the deadline
// again, because a lease renewal may have extended the deadline in the meantime.
var ErrTooLate = errors.New("its deadline has passed")

// Start starts the job. On success, the caller must call Wait on the returned Tree. On failure, the
// error is a *StartError and no process of the job remains.
func (s *Starter) Start(j Job, signals *Signals, d *Deadline) (*Tree, error) {
	t := &Tree{
		job:           j,
		starter:       s,
		signals:       signals,
		deadline:      cmp.Or(d, new(Deadline)),
		wakeUp:        make(chan struct{}, 1),
		self:          os.Getpid(),
		ownGroup:      unix.Getpgrp(),
		seesProcesses: guard.SeesProcesses(),
		startedAt:     boottime.Now(),
	}
	t.tty.open(t.ownGroup)
	t.catchTSTP(true)
	t.incoming = signals.take()
	t.deadline.onChange(t.wake)

	if err := t.spawn(); err != nil {
		t.retireGuard()
		t.Close()
		t.detach()
		return nil, err
	}

	if j.Timeout > 0 {
		t.timeoutAt = boottime.Now() + j.Timeout
	}
	return t, nil
}

// spawn starts the command, but only after sending its PID and deadline to the guard process. The
// guard can therefore kill the job even if lockrun is killed or frozen the moment the command
// starts.
func (t *Tree) spawn() error {
	h, err := t.starter.take()
	t.findDaemons(h.guard.pid, h.gate.pid)
	if err != nil {
		t.warnUnguarded(err)
		return t.spawnUnguarded()
	}

	t.pid = h.gate.pid
	t.assign(h.guard)
	t.tty.started(t.pid)

	if err := t.openGate(h.gate); err != nil {
		h.gate.discard()
		return err
	}

	h.gate.hangUp()
	return nil
}

// openGate sends the command to the gate, the helper process that execs it, and waits for the exec
// to close the gate's socket. Killing the gate also closes the socket, so openGate returns nil in
// that case too, and Wait later reports that the command was killed.
func (t *Tree) openGate(gate helper) error {
	c := t.command()
	if boottime.Now() >= c.Deadline {
		return t.job.noProcess(ErrTooLate)
	}
	if err := gate.Open(c); err != nil {
		return t.job.noProcess(err)
	}

	kind, errno, err := gate.awaitMessage()
	switch {
	case err != nil: // exec has closed the socket
		return nil
	case kind == guard.ExecFailed:
		return t.job.notExecuted(syscall.Errno(errno))
	case kind == guard.Failed && syscall.Errno(errno) == unix.ETIMEDOUT:
		return t.job.noProcess(ErrTooLate)
	case kind == guard.Failed:
		return t.job.noProcess(syscall.Errno(errno))
	}
	return t.job.noProcess(errors.New("a helper process crashed"))
}

// spawnUnguarded starts the command directly, without a guard. It is the fallback for hosts whose
// resource limits leave room for the job but not for the helper processes.
func (t *Tree) spawnUnguarded() error {
	c := t.command()
	if boottime.Now() >= c.Deadline {
		return t.job.noProcess(ErrTooLate)
	}

	attr := &syscall.ProcAttr{Env: c.Env, Sys: childAttr()}
	for _, fd := range c.Files {
		attr.Files = append(attr.Files, uintptr(fd))
	}

	var err error
	<-onPermanentThread(func() { t.pid, err = syscall.ForkExec(c.Path, c.Argv, attr) })
	if err != nil {
		return t.job.notExecuted(err)
	}

	t.tty.started(t.pid)
	return nil
}

func (t *Tree) command() guard.Command {
	_, kill := t.deadline.get()
	c := guard.Command{
		Path:     t.job.Path,
		Argv:     t.job.Argv,
		Env:      t.job.Env,
		Deadline: kill,
		Files:    []int{unix.Stdin, unix.Stdout, unix.Stderr},
		Closed:   inherited.closed,
		Ignored:  inherited.ignored,
		Blocked:  inherited.blocked,
		Default:  alteredSignals(),
		Slack:    inherited.slack,
	}

	for fd, f := range []*os.File{nil, t.job.Stdout, t.job.Stderr} {
		if f != nil {
			c.Files[fd] = int(f.Fd())
			c.Closed &^= 1 << fd
		}
	}
	return c
}

func (j *Job) noProcess(err error) error {
	return &StartError{Path: j.Path, Code: 126, Err: fmt.Errorf("no process could be started: %w", err)}
}

// notExecuted converts an error from execve(2) to a *StartError. ENOENT can mean that either the
// file or its interpreter is missing.
func (j *Job) notExecuted(err error) error {
	e := &StartError{Path: j.Path, Code: codeOf(err), Err: err}
	switch {
	case errors.Is(err, unix.ENOENT) && !missing(j.Path):
		e.Err = fmt.Errorf("its interpreter: %w", err)
	case errors.Is(err, unix.ENOEXEC):
		e.Remedy = "a script needs a first line such as #!/bin/sh, a binary has to be for this machine"
	}
	return e
}
