package state

import (
	"bytes"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/core/roster"
	"github.com/lockrun/lockrun/internal/testkit/fuzztest"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

// FuzzRecords checks the documents that have one record per line: history pages and the audit log.
func FuzzRecords(f *testing.F) {
	f.Add([]byte(`{"key":"k","token":7,"slot":0,"outcome":"failed","reason":"a,","exit_code":3,"duration_s":0.1,"new":[1],` +
		`"ended_at":"2026-01-01T00:00:00.000001Z","owner":"o","last_seen":"2026-01-01T02:00:00+02:00"}`))
	f.Add([]byte(`{"key":"k","outcome":"paused","scope":"all","ended_at":"2026-01-01T00:00:00Z"}` + "\n\nnull\n{"))

	f.Fuzz(func(t *testing.T, data []byte) {
		var page []backends.Record
		var audit AuditLog
		fuzztest.LimitMemory(t, len(data), func() { page, audit = ParsePage(data), ParseAuditLog(data) })

		for _, r := range page {
			line := EncodeRecord(r)
			again := ParsePage([]byte(line))
			if len(again) != 1 || again[0].Key != r.Key || again[0].Token != r.Token ||
				again[0].Outcome != r.Outcome || again[0].Reason != r.Reason || again[0].Owner != r.Owner {
				t.Errorf("%s became %+v after a round trip", line, again)
			}
		}

		written := audit.Encode()
		if again := ParseAuditLog(written).Encode(); !bytes.Equal(again, written) {
			t.Errorf("the audit log %q became %q after a round trip", written, again)
		}

		audit = audit.Add(backends.Record{Key: "new", Outcome: backends.Resumed}, backends.DefaultKeep, clock(0))
		if again := ParseAuditLog(audit.Encode()); len(again) == 0 || again[len(again)-1].Key != "new" {
			t.Errorf("the new entry is missing from the audit log %q", audit.Encode())
		}
	})
}

// FuzzQueueEntry checks that any document in a queue yields an entry, so that it can be deleted.
func FuzzQueueEntry(f *testing.F) {
	f.Add(Ticket(1, "owner"), []byte(`{"holder":"a","pid":7,"limit":1,"replace":true,"until":"2026-01-01T00:00:09Z"}`))
	f.Add("no-number", []byte("2026-01-01T00:00:09.5Z"))

	f.Fuzz(func(t *testing.T, ticket string, data []byte) {
		item := backends.Item{Name: "w/k/" + ticket, Version: "1", Data: data}

		var entries []QueueEntry
		fuzztest.LimitMemory(t, len(ticket)+len(data), func() { entries = ParseQueueEntries([]backends.Item{item}) })
		if len(entries) != 1 {
			t.Fatalf("got %d entries, want 1", len(entries))
		}

		entry := entries[0]
		if names := Abandoned(entries, entry.Until.Add(time.Hour)); len(names) != 1 || names[0] != item.Name {
			t.Errorf("an hour after %q expired, the abandoned entries are %q", item.Name, names)
		}

		// A waiter writes only its own entry, whose times come from the store's clock.
		entry.Since, entry.Until = clock(0).Now, clock(time.Minute).Now
		item.Data = Marshal(entry)
		if again := Marshal(ParseQueueEntries([]backends.Item{item})[0]); !bytes.Equal(again, item.Data) {
			t.Errorf("%s became %s after a round trip", item.Data, again)
		}
	})
}

// FuzzPauseRules checks that an operator can add a pause to any rules document that can be read.
func FuzzPauseRules(f *testing.F) {
	f.Add([]byte(`{"lockrun":1,"changed":"2026-01-01T02:00:00+02:00","token":7,"new":1,` +
		`"rules":[{"by":"ops","scope":"all","until":"2027-01-01T00:00:00Z","new":2},null],"ended":[{}],"undrained":[{}]}`))
	f.Add([]byte(`{"lockrun":2}`))

	f.Fuzz(func(t *testing.T, data []byte) {
		var rules PauseRules
		var err error
		fuzztest.LimitMemory(t, len(data), func() { rules, err = DecodePauseRules(data) })
		if err != nil {
			return
		}

		rules.Set(backends.HostScope("a"), backends.Pause{By: "ops"}, clock(0))
		written := MarshalPreserving(&rules)

		again, err := DecodePauseRules(written)
		testutil.Check(t, err)
		if again.Token != rules.Token || len(again.InForce(clock(0))) != len(rules.InForce(clock(0))) {
			t.Errorf("%s became %+v after a round trip", written, again)
		}
	})
}

// FuzzRoster checks that any stored roster can be reported, merged and written back.
func FuzzRoster(f *testing.F) {
	f.Add([]byte(`{"noted":"2026-01-01T02:00:00+02:00","schedule":"0 * * * *","zone":"UTC","ticks":["2026-01-01T00:00:00Z"],` +
		`"hosts":[{"holder":"a","member":true,"ticks":["2026-01-01T00:00:00Z"]},{"holder":"b","retired":"2026-01-01T00:00:00Z"}]}`))

	f.Fuzz(func(t *testing.T, data []byte) {
		var d Document
		var merged *core.Roster
		fuzztest.LimitMemory(t, len(data), func() {
			stored := d.DecodeRoster(data)
			roster.Hosts(&core.Entry{Roster: stored})
			merged = roster.Merge(stored, stored)
		})

		written := Marshal(merged)
		if again := Marshal(d.DecodeRoster(written)); !bytes.Equal(again, written) {
			t.Errorf("%s became %s after a round trip", written, again)
		}
	})
}
