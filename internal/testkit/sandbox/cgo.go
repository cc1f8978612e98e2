//go:build cgo

package sandbox

// WithC reports whether cgo is available to [Build].
const WithC = true

// WrongClock is the overlay that lets $WRONG_CLOCK shift lockrun's wall clock.
const WrongClock = "testdata/wrongclock/overlay.json"
