package compat

import (
	"testing"

	"github.com/lockrun/lockrun/internal/testkit/compat/releases"
)

// Release 0.2.0 drops unknown fields from the key's document when its job ends, which here happens
// while all keys are paused.
func TestPausesOfManyKeysInAMixedFleet(t *testing.T) {
	t.Parallel()
	for _, r := range releases.All[1:] { // the oldest release cannot share a store
		old, today := hosts(t, r, sqliteURL(t))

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
		resume := "resume k"
		if r.Ledger { // the release distinguishes prefix pauses from key pauses
			resume = "resume --prefix k"
		}
		today.exits(0, "pause --prefix k")
		old.exits(0, resume)
		today.exits(0, "-k k -- true")
		old.exits(0, "pause k")
		if !r.Ledger { // the old release did not remove the prefix rule
			today.exits(0, "resume --prefix k")
		}
		today.exits(75, "-k k -- true")
		today.exits(0, "resume k")
		old.exits(0, "-k k -- true")

		if r.Fleet {
			old.exits(0, "pause --all")
			today.exits(75, "-k k -- true")
			today.exits(0, "resume --all")
			old.exits(0, "-k k -- true")

			today.exits(0, "pause --all")
			old.exits(0, "resume --all")
			today.exits(0, "-k k -- true")
			today.exits(75, "-k named -- true")
		}
	}
}
