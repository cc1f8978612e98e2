package kafka

import (
	"crypto/rand"
	"testing"

	"github.com/lockrun/lockrun/backends/backendtest"
	"github.com/lockrun/lockrun/internal/testkit/testserver"
)

var driver = backendtest.Driver[*Store](Open)

// topic creates a topic and returns an Opener for it.
func topic(t *testing.T, c *testserver.KafkaCluster) backendtest.Opener {
	url := c.URL(rand.Text())
	driver.Init(t, url)
	return driver.Opener(t, url)
}

func TestStore(t *testing.T) {
	t.Parallel()
	k := testserver.StartKafka(t, testserver.KafkaConfig{AutoCreate: true, Proxied: true})
	backendtest.RunStore(t, func(t *testing.T) backendtest.Opener { return topic(t, k.Cluster()) })
	t.Run("wrong topics", func(t *testing.T) { testWrongTopics(t, k) })
	t.Run("compaction during a job", func(t *testing.T) { testLateCompaction(t, k) })
	t.Run("a program's own writer", func(t *testing.T) { testOwnWriter(t, k) })
	t.Run("retention", func(t *testing.T) { testRetention(t, k) })
	t.Run("parameters", func(t *testing.T) { testParameters(t, k) })
	t.Run("a compressed topic", func(t *testing.T) { testCompressedTopic(t, k) })
	t.Run("a fetch overtakes a produce", func(t *testing.T) { testFetchOvertakesProduce(t, k) })
	t.Run("a hanging broker", func(t *testing.T) { testHangingBroker(t, k) })
	t.Run("connections", func(t *testing.T) { backendtest.SparesConnections(t, k.Proxy, topic(t, k.Cluster())) })
	t.Run("lost responses and data", func(t *testing.T) { testLostResponsesAndData(t, k) })
}
