//go:build !linux

package cmdline

// Overwrite does nothing on this system.
func Overwrite(func(arg string) string, func(args []string)) {}

// Hide does nothing on this system.
func Hide(func(args []string) []string) (reveal func()) { return func() {} }
