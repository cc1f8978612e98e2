//go:build unix

package guard

import (
	"syscall"
	"time"

	"github.com/lockrun/lockrun/internal/sys/boottime"
)

// Command describes the program that the gate process execs, and the state that the program
// inherits.
type Command struct {
	Path      string
	Argv, Env []string
	Deadline  time.Duration // the command is not started once boottime.Now reaches this time

	Files  []int // descriptors to use as stdin, stdout and stderr
	Closed int   // if bit N is set, the command starts with descriptor N closed

	Ignored, Blocked SignalSet
	Default          SignalSet // signals that lockrun ignores, but that must have their default action in the command

	Slack time.Duration // timer slack; see SetTimerSlack
}

// Open starts the command by sending c to the gate, a helper process that is waiting to exec it.
func (s Socket) Open(c Command) error {
	body := appendText(nil, c.Path)
	body = appendList(body, c.Argv)
	body = appendList(body, c.Env)
	body = appendNumbers(body, int64(c.Deadline), int64(c.Closed), int64(c.Ignored), int64(c.Blocked), int64(c.Default), int64(c.Slack))
	return s.sendOrders(orders, body, c.Files)
}

func (s Socket) receiveCommand() (Command, error) {
	_, d, files, err := s.receiveOrders()
	if err != nil {
		return Command{}, err
	}

	c := Command{
		Path:     d.text(),
		Argv:     d.list(),
		Env:      d.list(),
		Deadline: time.Duration(d.number()),
		Closed:   int(d.number()),
		Ignored:  SignalSet(d.number()),
		Blocked:  SignalSet(d.number()),
		Default:  SignalSet(d.number()),
		Slack:    time.Duration(d.number()),
		Files:    files,
	}
	return c, d.err
}

// runGate waits for a Command from lockrun and execs it. runGate returns only on failure.
func runGate() {
	fd, err := syscall.Dup(syscall.Stdin)
	if err != nil {
		return
	}
	syscall.CloseOnExec(fd)
	lockrun := Socket(fd)
	lockrun.Send(Ready, Version)

	c, err := lockrun.receiveCommand()
	if err == nil {
		err = c.prepare()
	}

	failure := Failed
	if err == nil {
		failure = ExecFailed
		err = syscall.Exec(c.Path, c.Argv, c.Env)
	}

	errno, _ := err.(syscall.Errno)
	lockrun.Send(failure, int64(errno))
}

// prepare gives this process the state that the command must inherit.
func (c Command) prepare() error {
	for target, fd := range c.Files {
		if err := dup2(fd, target); err != nil {
			return err
		}
		if c.Closed&(1<<target) != 0 {
			syscall.CloseOnExec(target)
		}
	}

	for sig := syscall.Signal(1); sig <= LastSignal; sig++ {
		switch {
		case c.Ignored.Has(sig):
			ignore(sig)
		case c.Default.Has(sig):
			Reset(sig)
		}
	}
	SetBlocked(c.Blocked)
	SetTimerSlack(c.Slack)

	// Check the deadline again, because lockrun may have been frozen between its own check and
	// sending the command.
	if boottime.Now() >= c.Deadline {
		return syscall.ETIMEDOUT
	}
	return nil
}
