package compat

import "testing"

func TestLiveOutputInAMixedFleet(t *testing.T) {
	t.Parallel()

	old, today := mixedFleet(t)

	today.exits(0, "-k k --live-output -- echo private")
	old.exits(0, "-k k -- true")
	old.exits(0, "status")
	today.checkHistory(old.history())
	today.exits(0, "logs k").contains("private")

	old.exits(0, "forget k")
	today.exits(1, "logs k")
}
