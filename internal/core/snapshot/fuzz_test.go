package snapshot

import (
	"bytes"
	"testing"

	"github.com/lockrun/lockrun/internal/testkit/fuzztest"
)

// FuzzSnapshot checks that a decoded snapshot survives a round trip with its output unchanged.
func FuzzSnapshot(f *testing.F) {
	f.Add([]byte(`{"key":"k","token":7,"holder":"a","started_at":"2026-01-01T00:00:00Z","final":true}` + "\nline\n\xff"))
	f.Add([]byte(`{"token":1}` + "\n"))

	f.Fuzz(func(t *testing.T, data []byte) {
		var s *Snapshot
		fuzztest.LimitMemory(t, len(data), func() { s = Decode(data) })
		if s == nil {
			return
		}

		// lockrun never rewrites a snapshot that it has read, so only times in UTC must be
		// encodable.
		s.StartedAt, s.CapturedAt = s.StartedAt.UTC(), s.CapturedAt.UTC()
		for _, year := range []int{s.StartedAt.Year(), s.CapturedAt.Year()} {
			if year < 0 || year > 9999 {
				return
			}
		}

		again := Decode(s.Encode())
		if again == nil || *again != *s || !bytes.HasSuffix(data, []byte("\n"+again.Output)) {
			t.Errorf("%+v became %+v after a round trip", s, again)
		}
	})
}
