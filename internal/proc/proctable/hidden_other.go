//go:build unix && !linux

package proctable

// Hides always returns false, because only Linux can hide processes with the hidepid mount option
// of /proc.
func Hides() bool { return false }

// HidesFromUs always returns false, because only Linux can hide processes with the hidepid mount
// option of /proc.
func HidesFromUs() bool { return false }

func readHidden(int) (Process, bool) { return Process{}, false }
