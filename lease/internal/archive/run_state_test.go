package archive

import (
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/memory"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
	. "github.com/lockrun/lockrun/lease/internal/leasetest"
	"github.com/lockrun/lockrun/lease/internal/state"
	"github.com/lockrun/lockrun/lease/internal/storage"
)

// A host that was frozen may archive a stale run state long after another host has archived the run
// id's success.
func TestNewerRunStateWinsInEitherWriteOrder(t *testing.T) {
	open := state.RunState{Rev: 3, Attempts: 1, At: Clock(0).Now}
	done := state.RunState{Rev: 9, Attempts: 2, At: Clock(time.Minute).Now, Done: Clock(time.Minute).Now}

	for _, marks := range [][]state.RunState{{open, done}, {done, open}} {
		store := memory.New(nil)
		client := storage.New(store, backends.Options{})
		name := storage.RunStateNames("k", "id", open.At, open.At)[0]

		for _, mark := range marks {
			testutil.Check(t, writeRunState(t.Context(), client, name, mark))
		}

		if got, want := Stored(t, store, name), string(state.MarshalPreserving(&done)); got != want {
			t.Errorf("after writing revisions %d and %d, the archive has %s", marks[0].Rev, marks[1].Rev, got)
		}
	}
}
