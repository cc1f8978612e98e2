package compat

import (
	"fmt"
	"testing"
)

func TestUnresolvedRunsInAMixedFleet(t *testing.T) {
	t.Parallel()
	old, today := mixedFleet(t)

	wantUnresolved := func(n int) {
		t.Helper()
		today.exits(0, "metrics").contains(fmt.Sprintf("lockrun_unresolved_runs{key=\"k\"} %d\n", n))
	}

	// Only the old host records how these attempts end.
	for _, id := range []string{"open", "retried", "marked"} {
		today.exits(0, "acquire -k k --ttl 1h --attempts 1 --run-id", id)
		old.exits(0, "unlock k --force")
	}
	wantUnresolved(3)

	old.exits(0, "-k k --run-id retried -- true")
	old.exits(0, "done k --run-id marked")

	// These runs move the earlier records and done-marks from the key's document to the
	// archive.
	for i := range 20 {
		old.exits(0, fmt.Sprintf("-k k --run-id %d -- true", i))
	}
	wantUnresolved(1)

	today.exits(0, "-k k --run-id last -- true")
	wantUnresolved(1)
	old.exits(76, "-k k --run-id marked -- true")
}
