package etcd

import (
	"fmt"
	"strings"
	"testing"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/backendtest"
	"github.com/lockrun/lockrun/internal/testserver"
)

// open opens a store, and ends it with the test.
func open(t *testing.T, raw string) *Store {
	t.Helper()
	u, err := backends.ParseURL(raw)
	if err != nil {
		t.Fatal(err)
	}
	s, err := Open(u, backends.Options{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.Close() })
	return s.(*Store)
}

func TestStore(t *testing.T) {
	t.Parallel()
	server := testserver.StartEtcd(t)
	n := 0
	backendtest.RunStore(t, func(t *testing.T) backendtest.Opener {
		n++
		url := fmt.Sprintf("etcd://%s/test/%d", server.Addr(), n)
		return func() backends.Store { return open(t, url) }
	})
}

func TestDoctorAsksForCompaction(t *testing.T) {
	t.Parallel()
	s := open(t, "etcd://"+testserver.StartEtcd(t).Addr())
	advised := func() bool { return strings.Contains(fmt.Sprint(s.Doctor(t.Context())), "--auto-compaction-retention") }
	if _, _, err := s.Swap(t.Context(), "k/x", "", nil); err != nil || !advised() {
		t.Fatalf("no advice for a new server: %v", err)
	}
	if _, _, err := s.ask(t.Context(), "compaction", object{"revision": 2}); err != nil || advised() {
		t.Errorf("advice after a compaction: %v", err)
	}
}
