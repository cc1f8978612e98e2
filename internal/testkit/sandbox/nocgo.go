//go:build !cgo

package sandbox

// WithC reports whether cgo is available to [Build].
const WithC = false

// WrongClock is empty, because the overlay that shifts lockrun's wall clock requires cgo.
const WrongClock = ""
