package sqlite

import (
	"context"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/backendtest"
	"github.com/lockrun/lockrun/internal/testkit/snapshottest"
)

func TestAFailedSnapshotLeavesTheConnectionUsable(t *testing.T) {
	path := file(t)

	snapshottest.SurvivesFault(t, opened(t, path, backends.Options{}), "k", func(save func(context.Context) error) {
		other := sql(t, path, "BEGIN IMMEDIATE")
		if save(backendtest.Within(t, 50*time.Millisecond)) == nil {
			t.Error("a snapshot was written to a locked database")
		}
		if _, err := other.query("ROLLBACK"); err != nil {
			t.Fatal(err)
		}

		sql(t, path, "CREATE TRIGGER reject BEFORE INSERT ON "+table+" WHEN new.name LIKE 'l/%' BEGIN SELECT RAISE(FAIL, 'rejected'); END")
		if save(t.Context()) == nil {
			t.Error("the trigger did not reject the snapshot")
		}
	})
}
