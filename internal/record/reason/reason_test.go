package reason

import "testing"

// These strings are as release 1.0.0 stored them.
func TestStoredReasonsAreStillUnderstood(t *testing.T) {
	for stored, understood := range map[string]func(string) bool{
		"held by web-1: minimum hold":                                  func(s string) bool { return IsHeld(s) && !IsPaused(s) },
		"paused by ann until resumed: held by mistake":                 func(s string) bool { return IsPaused(s) && !IsHeld(s) },
		"interrupted while waiting; held by web-1":                     func(s string) bool { return !IsHeld(s) && IsHeld(Obstacle(s)) },
		`"k": the command was stopped: replaced by web-2 (redis://r1)`: IsReplaced,
	} {
		if !understood(stored) {
			t.Errorf("the stored reason %q is not recognised correctly", stored)
		}
	}
}
