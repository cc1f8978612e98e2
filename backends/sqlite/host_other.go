//go:build !linux

package sqlite

import (
	"errors"
	"os"
	"time"
)

const listUsers = "fuser "

func namespaceOffset() (time.Duration, bool) { return 0, true }

// This system has no locks that belong to an open file. So the lease of a holder that died has to run out.
func canLock(*os.File) bool { return false }

func lock(*os.File, int64, int64) error  { return errors.ErrUnsupported }
func unlock(*os.File, int64, int64)      {}
func locked(*os.File, int64, int64) bool { return true }

func reserve(string) {}

func mountedAlone(string) bool { return false }
