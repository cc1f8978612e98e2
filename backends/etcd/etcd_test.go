package etcd

import (
	"crypto/rand"
	"fmt"
	"strings"
	"testing"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/backendtest"
	"github.com/lockrun/lockrun/internal/testkit/testserver"
)

var driver = backendtest.Driver[*Store](Open)

func TestStore(t *testing.T) {
	t.Parallel()
	server := testserver.StartEtcd(t)
	backendtest.RunStore(t, func(t *testing.T) backendtest.Opener {
		return driver.Opener(t, "etcd://"+server.Addr()+"/test/"+rand.Text())
	})

	t.Run("a handover", func(t *testing.T) { testHandover(t, server) })
	t.Run("connections", func(t *testing.T) {
		p := testserver.StartProxy(t, server.Addr())
		backendtest.SparesConnections(t, p, driver.Opener(t, "etcd://"+p.Addr()+"/spared"))
	})
	t.Run("a deleted key", func(t *testing.T) { testDeletedKey(t, server) })
	t.Run("a hanging member", func(t *testing.T) {
		backendtest.PassesSilentServer(t, server.Addr(), func(hosts string) backends.Store { return driver.Open(t, "etcd://"+hosts) })
	})
	t.Run("scope", func(t *testing.T) {
		scope, err := driver.Open(t, "etcd://"+server.Addr()).Scope(t.Context())
		id := strings.TrimPrefix(scope, "prefix /lockrun/ of the cluster ")
		if err != nil || !strings.Contains(server.Log(), `"cluster-id":"`+id+`"`) {
			t.Errorf("%q, %v", scope, err)
		}
	})
}

func TestDoctorRecommendsCompaction(t *testing.T) {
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
