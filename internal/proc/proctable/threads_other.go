//go:build unix && !linux

package proctable

func isThread(int) bool { return false }
