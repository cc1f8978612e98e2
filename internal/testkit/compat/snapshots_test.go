package compat

import (
	"testing"

	"github.com/lockrun/lockrun/internal/testkit/compat/releases"
)

func TestLiveOutputInAMixedFleet(t *testing.T) {
	t.Parallel()

	for _, r := range releases.Sharing() {
		t.Run(r.Commit, func(t *testing.T) {
			t.Parallel()
			old, today := hosts(t, r, sqliteURL(t))

			today.exits(0, "-k k --live-output -- echo private")
			old.exits(0, "-k k -- true")
			old.exits(0, "status")
			today.checkHistory(old.history())
			today.exits(0, "logs k").contains("private")

			if r.Fleet { // the release has forget, which leaves the snapshot behind
				old.exits(0, "forget k")
				today.exits(1, "logs k")
			}
		})
	}
}
