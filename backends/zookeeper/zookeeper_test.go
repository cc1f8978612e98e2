package zookeeper

import (
	"crypto/rand"
	"testing"

	"github.com/lockrun/lockrun/backends/backendtest"
	"github.com/lockrun/lockrun/internal/testserver"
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
	t.Run("lost answers", func(t *testing.T) { testLostAnswers(t, server) })
	t.Run("a reader", func(t *testing.T) { testReader(t, server) })
	t.Run("a frozen server", func(t *testing.T) { testFrozenServer(t, server) })
	t.Run("lost data", func(t *testing.T) { testLostData(t, server) })
}
