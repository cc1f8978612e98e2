package state

import (
	"reflect"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// Hosts with different releases share stored records, and compare them as strings. If this test
// fails, the stored format has changed. Do not update the expected lines to add a field to a report;
// see "Add a field to a report" in CONTRIBUTING.md.
func TestStoredRecordFormat(t *testing.T) {
	start := time.Date(2026, 12, 17, 2, 0, 0, 123456000, time.UTC)
	full := backends.Record{
		Key: "shop/backup", RunID: "2026-12-17T02:00:00Z", Schedule: "0 2 * * *", Attempt: 2, Tries: 3,
		Holder: "blue", Host: "web-1", PID: 4242, Token: 1797472800123456, Slot: new(1),
		Outcome: backends.Crashed, Reason: `"a" <b> & é`, ExitCode: new(137),
		StartedAt: start, EndedAt: start.Add(90 * time.Second),
		Waited: 1500 * time.Millisecond, Duration: new(90 * time.Second),
		Output: "one\ntwo\n", Backend: "prod", Zone: "Europe/Paris", Signal: "SIGKILL", Owner: "5f0c1e9a",
		About: "nightly backup", Failures: 4, TraceID: "4bf92f3577b34da6", Ticks: 5,
		LastSeen: start.Add(time.Minute), Scope: "prefix",
	}
	for field, value := range reflect.ValueOf(full).Fields() {
		if value.IsZero() {
			t.Errorf("the test does not set Record.%s", field.Name)
		}
	}

	for name, c := range map[string]struct {
		record backends.Record
		line   string
	}{
		"all fields": {full, `{"key":"shop/backup","run_id":"2026-12-17T02:00:00Z","schedule":"0 2 * * *","attempt":2,"tries":3,` +
			`"holder":"blue","host":"web-1","pid":4242,"token":1797472800123456,"slot":1,` +
			`"outcome":"crashed","reason":"\"a\" \u003cb\u003e \u0026 é","exit_code":137,` +
			`"started_at":"2026-12-17T02:00:00.123456Z","ended_at":"2026-12-17T02:01:30.123456Z",` +
			`"waited_s":1.5,"duration_s":90,"output":"one\ntwo\n","backend":"prod","zone":"Europe/Paris",` +
			`"signal":"SIGKILL","about":"nightly backup","failures":4,"trace_id":"4bf92f3577b34da6","ticks":5,` +
			`"scope":"prefix","owner":"5f0c1e9a","last_seen":"2026-12-17T02:01:00.123456Z"}`},
		"a success with zero values": {
			backends.Record{Key: "k", Slot: new(0), Outcome: backends.Succeeded, ExitCode: new(0), Duration: new(time.Duration(0))},
			`{"key":"k","slot":0,"outcome":"succeeded","exit_code":0,"waited_s":0,"duration_s":0}`},
		"no fields": {backends.Record{}, `{"key":"","waited_s":0}`},
	} {
		t.Run(name, func(t *testing.T) {
			if got := EncodeRecord(c.record); got != c.line {
				t.Errorf("the stored format has changed:\n got %s\nwant %s", got, c.line)
			}
			if got := ParseRecord(c.line); !reflect.DeepEqual(got, c.record) {
				t.Errorf("the stored line is read as\n     %+v\nwant %+v", got, c.record)
			}
		})
	}
}
