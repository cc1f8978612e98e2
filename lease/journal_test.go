package lease_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/memory"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
	"github.com/lockrun/lockrun/lease"
	. "github.com/lockrun/lockrun/lease/internal/leasetest"
	"github.com/lockrun/lockrun/lease/internal/storage"
)

func recordAuditEntry(t *testing.T, b backends.Backend, entry backends.Record) {
	t.Helper()
	time.Sleep(time.Second)

	entry.Owner = backends.NewOwner()
	for range 2 { // the second call simulates a retry after a lost response
		testutil.Check(t, core.Of(b).RecordAct(t.Context(), entry))
	}
}

func wantRows(t *testing.T, b backends.Backend, q backends.Query, want string) {
	t.Helper()

	records, err := b.History(t.Context(), q)
	testutil.Check(t, err)

	var rows []string
	for _, r := range records {
		rows = append(rows, fmt.Sprint(r.Outcome, ":", r.Key))
	}
	if got := strings.Join(rows, " "); got != want {
		t.Errorf("%+v: got %q, want %q", q, got, want)
	}
}

func TestAuditEntriesAppearInHistory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := lease.New(memory.New(nil), backends.Options{})
		recordAuditEntry(t, b, backends.Record{Outcome: backends.WasPaused, Key: "k"})
		recordAuditEntry(t, b, backends.Record{Outcome: backends.Resumed, Scope: backends.PrefixScope("")})
		time.Sleep(time.Second)
		Ran(t, b, Request(""), Success)
		recordAuditEntry(t, b, backends.Record{Outcome: backends.WasPaused, Scope: backends.PrefixScope("db/")})
		recordAuditEntry(t, b, backends.Record{Outcome: backends.WasPaused, Scope: backends.HostScope("k")})

		wantRows(t, b, backends.Query{}, "succeeded:k")
		wantRows(t, b, backends.Query{Notes: true}, "paused: paused:db/* succeeded:k resumed:* paused:k")
		wantRows(t, b, backends.Query{Notes: true, Key: "k", Limit: 2}, "succeeded:k resumed:k")
		wantRows(t, b, backends.Query{Notes: true, Prefix: "d"}, "paused:db/* resumed:d*")
		wantRows(t, b, backends.Query{Outcomes: []backends.Outcome{backends.WasPaused}, Key: "db/x"}, "paused:db/x")

		testutil.Check(t, core.Of(b).Forget(t.Context(), "k", nil))
		recordAuditEntry(t, b, backends.Record{Outcome: backends.Forgotten, Key: "k"})
		wantRows(t, b, backends.Query{Notes: true, Key: "k"}, "forgotten:k resumed:k")
		if states, err := b.Status(t.Context()); err != nil || len(states) > 0 {
			t.Errorf("the forgotten key was recreated: %v, %v", states, err)
		}
	})
}

func TestAuditLogIsBoundedAndPruned(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := memory.New(nil)
		b := lease.New(store, backends.Options{}).(Backend)
		recordAuditEntry(t, b, backends.Record{Outcome: backends.WasPaused, Key: "k"})
		Ran(t, b, Request(""), Success)
		recordAuditEntry(t, b, backends.Record{Outcome: backends.WasPaused, Scope: backends.HostScope("web-1")})

		long := strings.Repeat("x", 20_000) // so that a few entries fill the audit log
		for n := range 10 {
			recordAuditEntry(t, b, backends.Record{Outcome: backends.Forgotten, Key: fmt.Sprint("build-", n), Reason: long})
		}
		if size := len(Stored(t, store, storage.AuditLogName)); size > 128<<10 {
			t.Errorf("the audit log has %d bytes", size)
		}
		wantRows(t, b, backends.Query{Outcomes: []backends.Outcome{backends.WasPaused}}, "paused: paused:k")

		time.Sleep(2 * Day)
		Pruned(t, b, core.PruneOptions{Idle: Day})
		wantRows(t, b, backends.Query{Notes: true}, "paused:")

		time.Sleep(90 * Day)
		wantRows(t, b, backends.Query{Notes: true}, "")
		Pruned(t, b, core.PruneOptions{})
		if left := Stored(t, store, storage.AuditLogName); left != "\n" {
			t.Errorf("prune leaves %s", left)
		}
	})
}
