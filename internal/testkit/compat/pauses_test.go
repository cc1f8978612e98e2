package compat

import (
	"testing"

	"github.com/lockrun/lockrun/internal/testkit/compat/releases"
)

// Release 388f6f7 drops the fields that it does not know when its job ends, here in the middle of the maintenance.
func TestPausesOfManyKeysInAMixedFleet(t *testing.T) {
	t.Parallel()
	for _, r := range releases.All[1:] { // the first release shares no store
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

		// What the old host resumes or pauses counts for all.
		resume := "resume k"
		if r.Ledger { // it tells the kinds of pauses apart
			resume = "resume --prefix k"
		}
		today.exits(0, "pause --prefix k")
		old.exits(0, resume)
		today.exits(0, "-k k -- true")
		old.exits(0, "pause k")
		if !r.Ledger { // the rule itself is still there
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
