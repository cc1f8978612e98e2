package redis

import (
	"testing"
	"time"

	"github.com/lockrun/lockrun/internal/testkit/fuzztest"
)

// FuzzLayout0 checks the parsers of the leases, pauses and records of layout 0.
func FuzzLayout0(f *testing.F) {
	const (
		who     = "\n" + `{"run_id":"r","holder":"ops","host":"a","pid":7,"waited_us":5}` + "\n"
		lease   = "owner 7 1 L 1000 2000 3000 0 1" + who
		pause   = "1000 0" + who
		refusal = "0 - 0 skipped 1000 1000 - -" + who + "\x01"
	)
	f.Add("s0", lease)
	f.Add("pause", pause)
	f.Add("token", "7")
	f.Add("", "7 0 1 failed 1000 2000 3 1000"+who+"reason")
	f.Add("", refusal+"D1.7e15")
	f.Add("", refusal+"P"+pause)
	f.Add("", refusal+"S0\n"+lease)

	now := time.UnixMicro(2500)

	f.Fuzz(func(t *testing.T, field, value string) {
		fuzztest.LimitMemory(t, len(field)+len(value), func() {
			key, ok := oldKey("k", []string{field, value}, now)
			if held := key.Held(); ok && held != nil && !held.Until.After(now) {
				t.Errorf("a lease that expired at %v holds the key", held.Until)
			}

			if record, ok := oldRecord("k", value); ok && record.Outcome == "" {
				t.Errorf("the record has no outcome: %+v", record)
			}
		})
	})
}
