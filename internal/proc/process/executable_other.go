//go:build !linux

package process

import "os"

// Resolve the path at startup, because FreeBSD may be unable to report it after an upgrade has
// replaced the binary.
var executable, errExecutable = os.Executable()

// Executable returns a path with which the current binary can be re-executed.
func Executable() (string, error) { return executable, errExecutable }
