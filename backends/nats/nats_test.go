package nats

import (
	"crypto/rand"
	"testing"

	"github.com/lockrun/lockrun/backends/backendtest"
	"github.com/lockrun/lockrun/internal/testkit/testserver"
)

var driver = backendtest.Driver[*Store](Open)

func TestStore(t *testing.T) {
	t.Parallel()
	server := testserver.StartNATS(t)
	backendtest.RunStore(t, func(t *testing.T) backendtest.Opener {
		url := "nats://" + server.Addr() + "/" + rand.Text()
		driver.Init(t, url)
		return driver.Opener(t, url)
	})

	t.Run("few consumers", func(t *testing.T) { testFewConsumers(t, server) })
	t.Run("buckets that discard messages", func(t *testing.T) { testDiscardingBuckets(t, server) })
	t.Run("a deleted entry", func(t *testing.T) { testDeletedEntry(t, server) })
	t.Run("a purge wakes a watcher", func(t *testing.T) { testPurgeWakes(t, server) })
	t.Run("a hanging server", func(t *testing.T) { testHangingServer(t, server) })
}
