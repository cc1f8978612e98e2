//go:build cgo

package sandbox

// WithC says whether [Build] has a C compiler.
const WithC = true

// WrongClock is the overlay that lets $WRONG_CLOCK shift lockrun's wall clock.
const WrongClock = "testdata/wrongclock/overlay.json"
