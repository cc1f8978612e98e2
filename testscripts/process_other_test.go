//go:build !linux

package testscripts

import (
	"errors"
	"syscall"
)

// The tests need Linux. These stubs only let the package compile on other systems.

const callerName = "caller"

func callJob([]string) { panic(errors.ErrUnsupported) }

func becomeSubreaper() error { return errors.ErrUnsupported }

func killedWithParent() *syscall.SysProcAttr { return nil }

func containedIn(string, *syscall.Credential) *syscall.SysProcAttr { panic(errors.ErrUnsupported) }
