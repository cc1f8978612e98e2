package sqlite

import (
	"fmt"
	"testing"
	"time"

	"github.com/lockrun/lockrun/internal/testkit/fuzztest"
)

// FuzzBootOffset checks the parser of /proc/self/timens_offsets.
func FuzzBootOffset(f *testing.F) {
	f.Add("monotonic 0 0\nboottime 86400 5\n", int64(90*time.Minute+1))
	f.Add("1 0 0\n7 -3 0\n", int64(-time.Second))

	f.Fuzz(func(t *testing.T, text string, nanoseconds int64) {
		fuzztest.LimitMemory(t, len(text), func() { bootOffset(text) })

		want := time.Duration(nanoseconds)
		line := fmt.Sprintf("boottime %10d %9d\n", want/time.Second, want%time.Second)
		if got, found := bootOffset(line + text); !found || got != want {
			t.Errorf("%q was parsed as %v, %v", line, got, found)
		}
	})
}
