//go:build !linux

package sqlite

import (
	"errors"
	"os"
	"time"
)

const listUsers = "fuser "

func namespaceOffset() (time.Duration, bool) { return 0, true }

// canLock is false because OFD locks are used only on Linux. Elsewhere, a dead holder's lease has
// to expire.
func canLock(*os.File) bool { return false }

func lock(*os.File, int64, int64) error  { return errors.ErrUnsupported }
func unlock(*os.File, int64, int64)      {}
func locked(*os.File, int64, int64) bool { return true }

func reserve(string) {}

func mountedAlone(string) bool { return false }
