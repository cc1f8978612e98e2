//go:build !cgo

package sandbox

// WithC says whether [Build] has a C compiler.
const WithC = false

// WrongClock is "", because the overlay that shifts lockrun's wall clock is written in C.
const WrongClock = ""
