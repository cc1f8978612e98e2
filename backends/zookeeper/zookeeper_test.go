package zookeeper

import (
	"crypto/rand"
	"testing"

	"github.com/lockrun/lockrun/backends/backendtest"
	"github.com/lockrun/lockrun/internal/testkit/testserver"
)

var driver = backendtest.Driver[*Store](Open)

func TestStore(t *testing.T) {
	t.Parallel()
	server := testserver.StartZooKeeper(t, testserver.ZooKeeperConfig{})
	backendtest.RunStore(t, func(t *testing.T) backendtest.Opener {
		url := server.URL("/test/" + rand.Text())
		driver.Init(t, url)
		return driver.Opener(t, url)
	})
	t.Run("errors", func(t *testing.T) { testErrors(t, server) })
	t.Run("lost responses", func(t *testing.T) { testLostResponses(t, server) })
	t.Run("a skipped request", func(t *testing.T) { testSkippedRequest(t, server) })
	t.Run("connections", func(t *testing.T) {
		driver.Init(t, server.URL("/spared"))
		p := testserver.StartProxy(t, server.Addr())
		backendtest.SparesConnections(t, p, driver.Opener(t, "zookeeper://"+p.Addr()+"/spared"))
	})
	t.Run("an idle session", func(t *testing.T) { testIdleSession(t, server) })
	t.Run("a reader", func(t *testing.T) { testReader(t, server) })
	t.Run("a deleted node", func(t *testing.T) { testDeletedNode(t, server) })
	t.Run("a deleted marker", func(t *testing.T) { testDeletedMarker(t, server) })
	t.Run("mixed writers", func(t *testing.T) { testMixedWriters(t, server) })
	t.Run("a shared parent", func(t *testing.T) { testSharedParent(t, server) })
	t.Run("a rotated password", func(t *testing.T) { testRotatedPassword(t, server) })
	t.Run("a hanging server", func(t *testing.T) { testHangingServer(t, server) })
	t.Run("doctor", func(t *testing.T) { testDoctor(t, server) })
	t.Run("a frozen server", func(t *testing.T) { testFrozenServer(t, server) })
	t.Run("lost data", func(t *testing.T) { testLostData(t, server) })
}
