//go:build !cgo

package sandbox

// WrongClock is "", because the overlay that shifts lockrun's wall clock is written in C.
const WrongClock = ""
