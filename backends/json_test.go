package backends

import (
	"encoding/json"
	"reflect"
	"strings"
	"testing"
	"time"
)

var (
	at   = time.Date(2026, 11, 30, 16, 2, 3, 456789000, time.FixedZone("", 5*3600))
	slot = 0
	code = 3
	took = 1500 * time.Millisecond
)

func TestRecordJSON(t *testing.T) {
	full := Record{Key: "a\nb", RunID: "r", Schedule: "@daily", Attempt: 2, Tries: 3, Holder: "h", Host: "o", PID: 7, Token: 9, Slot: &slot, Outcome: Failed,
		Reason: "why", ExitCode: &code, StartedAt: at, EndedAt: at.Add(took), Waited: 250 * time.Millisecond, Duration: &took, Output: "o",
		Backend: "memory:", Zone: "UTC", Signal: "TERM", About: "a", Failures: 4, TraceID: "t", Ticks: 5}
	got, err := json.Marshal(full)
	if err != nil {
		t.Fatal(err)
	}
	want := `{"key":"a\nb","run_id":"r","schedule":"@daily","attempt":2,"tries":3,"holder":"h","host":"o","pid":7,"token":9,"slot":0,"outcome":"failed",` +
		`"reason":"why","exit_code":3,"started_at":"2026-11-30T11:02:03.456789Z","ended_at":"2026-11-30T11:02:04.956789Z",` +
		`"waited_s":0.25,"duration_s":1.5,"output":"o","backend":"memory:","zone":"UTC","signal":"TERM","about":"a","failures":4,"trace_id":"t","ticks":5}`
	if string(got) != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
	var back Record
	if err := json.Unmarshal(got, &back); err != nil {
		t.Fatal(err)
	}
	full.StartedAt, full.EndedAt = full.StartedAt.UTC(), full.EndedAt.UTC()
	if !reflect.DeepEqual(back, full) {
		t.Errorf("read back %+v, want %+v", back, full)
	}
}

func TestRecordJSONUsesNullForUnsetFields(t *testing.T) {
	got, _ := json.Marshal(Record{Key: "k", Outcome: Skipped})
	want := `{"key":"k","run_id":null,"schedule":null,"attempt":null,"tries":null,"holder":null,"host":null,"pid":null,"token":null,"slot":null,"outcome":"skipped",` +
		`"reason":null,"exit_code":null,"started_at":null,"ended_at":null,"waited_s":0,"duration_s":null,"output":null,"backend":null,` +
		`"zone":null,"signal":null,"about":null,"failures":null,"trace_id":null,"ticks":null}`
	if string(got) != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
	var back Record
	if err := json.Unmarshal(got, &back); err != nil || !reflect.DeepEqual(back, Record{Key: "k", Outcome: Skipped}) {
		t.Errorf("read back %+v, %v", back, err)
	}
}

// Duration.Seconds adds the whole seconds and the fraction as floats, which yields values like
// 3.9737460000000002.
func TestSecondsAreRoundedToMicroseconds(t *testing.T) {
	d := 3973746123 * time.Nanosecond
	got, err := json.Marshal(Record{Waited: d, Duration: &d})
	if err != nil || !strings.Contains(string(got), `"waited_s":3.973746,"duration_s":3.973746,`) {
		t.Errorf("%s, %v", got, err)
	}
	got, err = json.Marshal(State{ExpiresIn: &d})
	if err != nil || !strings.Contains(string(got), `"expires_in_s":3.973746,`) {
		t.Errorf("%s, %v", got, err)
	}
}

func TestStateJSON(t *testing.T) {
	waiters := 2
	got, _ := json.Marshal(State{Key: "k", State: Held, Holder: "h", Host: "o", PID: 7, Token: 9, Slot: &slot, AcquiredAt: &at,
		RenewedAt: &at, ExpiresAt: &at, ExpiresIn: &took, RunID: "r", Attempt: 4, Reason: "minimum hold", Waiters: &waiters, About: "a"})
	want := `{"key":"k","state":"held","holder":"h","host":"o","pid":7,"token":9,"slot":0,` +
		`"acquired_at":"2026-11-30T11:02:03.456789Z","renewed_at":"2026-11-30T11:02:03.456789Z","expires_at":"2026-11-30T11:02:03.456789Z",` +
		`"expires_in_s":1.5,"run_id":"r","reason":"minimum hold","waiters":2,"about":"a","job":null}`
	if string(got) != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
	got, _ = json.Marshal(State{Key: "k", State: Free})
	if n := strings.Count(string(got), ":null"); n != 14 {
		t.Errorf("%s has %d nulls, want 14", got, n)
	}
}
