package fuzztest

import "testing"

// recorder records a failure instead of ending the test.
type recorder struct {
	testing.TB
	failed bool
}

func (r *recorder) Fatalf(string, ...any) { r.failed = true }

var sink []byte

func TestLimitMemory(t *testing.T) {
	for _, c := range []struct {
		name       string
		inputSize  int
		largeCalls int
		wantFailed bool
	}{
		{"small input", 1, 1000, true},
		{"large input", baseLimit, 1000, false},
		{"temporary noise", 1, 2, false},
	} {
		r, calls := &recorder{TB: t}, 0
		LimitMemory(r, c.inputSize, func() {
			if calls++; calls <= c.largeCalls {
				sink = make([]byte, 2*baseLimit)
			}
		})

		if r.failed != c.wantFailed {
			t.Errorf("%s: failed = %v, want %v", c.name, r.failed, c.wantFailed)
		}
	}
}
