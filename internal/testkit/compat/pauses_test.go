package compat

import "testing"

func TestPausesOfManyKeysInAMixedFleet(t *testing.T) {
	t.Parallel()
	old, today := mixedFleet(t)

	job := old.start("-k k").running()
	today.exits(0, "pause named --for 1h")
	today.exits(0, "pause --all")
	job.end().wants(0)
	old.exits(75, "-k k -- true")

	today.exits(0, "resume --all")
	old.exits(0, "-k k -- true")
	today.exits(0, "-k k -- true")
	old.exits(75, "-k named -- true")

	// A pause or resume on the old host applies to every host.
	today.exits(0, "pause --prefix k")
	old.exits(0, "resume --prefix k")
	today.exits(0, "-k k -- true")
	old.exits(0, "pause k")
	today.exits(75, "-k k -- true")
	today.exits(0, "resume k")
	old.exits(0, "-k k -- true")

	old.exits(0, "pause --all")
	today.exits(75, "-k k -- true")
	today.exits(0, "resume --all")
	old.exits(0, "-k k -- true")

	today.exits(0, "pause --all")
	old.exits(0, "resume --all")
	today.exits(0, "-k k -- true")
	today.exits(75, "-k named -- true")
}
