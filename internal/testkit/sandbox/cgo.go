//go:build cgo

package sandbox

// WrongClock is the overlay that lets $WRONG_CLOCK shift lockrun's wall clock. Without a C compiler it is "".
const WrongClock = "testdata/wrongclock/overlay.json"
