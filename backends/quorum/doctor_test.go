package quorum_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/memory"
)

func TestDoctorFindsAServerWithTwoNames(t *testing.T) {
	a := memory.New(nil)
	for b, same := range map[backends.Store]bool{a: true, memory.New(nil): false} {
		s := openQuorum(t, map[string]backends.Store{"a": a, "b": b, "c": memory.New(nil)})()
		defer s.Close()

		checks := s.(backends.Doctor).Doctor(t.Context())
		if slices.ContainsFunc(checks, func(c backends.Check) bool { return strings.Contains(c.Cause, "the same server") }) != same {
			t.Errorf("duplicate server = %v, but Doctor returned %+v", same, checks)
		}
		if left, _ := a.List(t.Context(), "doctor/"); len(left) > 0 {
			t.Errorf("Doctor left %v behind", left)
		}
	}
}
