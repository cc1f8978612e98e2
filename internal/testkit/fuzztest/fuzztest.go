// Package fuzztest provides the checks that fuzz tests share.
package fuzztest

import (
	"runtime/metrics"
	"testing"
)

// The limit is generous, because it only has to detect a decoder that trusts a length field or
// expands its input exponentially. A single byte can legitimately decode to a large struct.
const (
	baseLimit    = 4 << 20
	limitPerByte = 4 << 10
)

// LimitMemory calls decode, and fails the test if decode allocates memory out of proportion to
// inputSize, the input's length in bytes.
//
// The runtime counts allocations for the whole process, including those of other goroutines and of
// one-time initialisation. LimitMemory therefore fails only if several calls all exceed the limit,
// so decode must be repeatable.
func LimitMemory(t testing.TB, inputSize int, decode func()) {
	t.Helper()

	const attempts = 5
	limit := baseLimit + limitPerByte*uint64(inputSize)

	var used uint64
	for range attempts {
		before := allocated()
		decode()
		if used = allocated() - before; used <= limit {
			return
		}
	}
	t.Fatalf("decoding %d bytes allocated %d bytes; the limit is %d", inputSize, used, limit)
}

// allocated returns the cumulative size of all heap allocations. It avoids runtime.ReadMemStats,
// which would slow down fuzzing by stopping the world.
func allocated() uint64 {
	sample := []metrics.Sample{{Name: "/gc/heap/allocs:bytes"}}
	metrics.Read(sample)
	return sample[0].Value.Uint64()
}
