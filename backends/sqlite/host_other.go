//go:build !linux

package sqlite

import (
	"errors"
	"os"
)

// This system has no locks that belong to an open file. So the lease of a holder that died has to run out.
const hasProofs = false

func lock(*os.File, int64, int64) error  { return errors.ErrUnsupported }
func unlock(*os.File, int64, int64)      {}
func locked(*os.File, int64, int64) bool { return true }

func reserve(string) {}

func network(string) string { return "" }

func mountedAlone(string) bool { return false }
