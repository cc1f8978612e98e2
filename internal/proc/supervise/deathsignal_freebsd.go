//go:build !portable

package supervise

// FreeBSD has supported the parent-death signal since 11.2, and Go requires a newer version.
func allowsDeathSignal() bool { return true }
