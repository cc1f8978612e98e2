package etcd

import (
	"crypto/rand"
	"fmt"
	"strings"
	"testing"

	"github.com/lockrun/lockrun/backends/backendtest"
	"github.com/lockrun/lockrun/internal/testserver"
)

var driver = backendtest.Driver[*Store](Open)

func TestStore(t *testing.T) {
	t.Parallel()
	server := testserver.StartEtcd(t)
	backendtest.RunStore(t, func(t *testing.T) backendtest.Opener {
		return driver.Opener(t, "etcd://"+server.Addr()+"/test/"+rand.Text())
	})
}

func TestDoctorAsksForCompaction(t *testing.T) {
	t.Parallel()
	s := driver.Open(t, "etcd://"+testserver.StartEtcd(t).Addr())
	advised := func() bool { return strings.Contains(fmt.Sprint(s.Doctor(t.Context())), "--auto-compaction-retention") }
	if _, _, err := s.Swap(t.Context(), "k/x", "", nil); err != nil || !advised() {
		t.Fatalf("no advice for a new server: %v", err)
	}
	if _, _, err := s.ask(t.Context(), "compaction", object{"revision": 2}); err != nil || advised() {
		t.Errorf("advice after a compaction: %v", err)
	}
}
