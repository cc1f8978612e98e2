package sqldb_test

import (
	"context"
	"strings"
	"testing"

	"github.com/lockrun/lockrun/internal/testkit/snapshottest"
	"github.com/lockrun/lockrun/internal/testkit/testserver"
)

func (d *database) testSnapshots(t *testing.T) {
	table := createTable(t, d.url)
	snapshottest.Lifecycle(t, driver.Open(t, d.as(table, "clerk")), "k")

	// A rejected snapshot must not close the run's only connection, because a full server would not
	// accept another.
	p := testserver.StartProxy(t, d.addr)
	store := driver.Open(t, strings.Replace(table, d.addr, p.Addr(), 1))
	d.exec("ALTER TABLE " + tableOf(table) + " ADD CHECK (name NOT LIKE 'l/rejected/%')")

	snapshottest.SurvivesFault(t, store, "rejected", func(save func(context.Context) error) {
		p.TurnAway()
		if save(t.Context()) == nil {
			t.Error("the server accepted the snapshot")
		}
	})
}
