//go:build !linux

package cmdline

// Overwrite does nothing on this system.
func Overwrite(func(arg string) string) {}
