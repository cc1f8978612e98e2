package redis_test

import (
	"testing"

	"github.com/lockrun/lockrun/backends/backendtest"
	"github.com/lockrun/lockrun/internal/testkit/testserver"
)

func TestSentinelUnderAnotherScheme(t *testing.T) {
	t.Parallel()
	sentinels := testserver.StartSentinels(t, testserver.SentinelConfig{})
	addr := sentinels.Sentinels[0].Addr()
	const remedy = `the server is a Sentinel, so use redis\+sentinel://`

	for _, url := range []string{"redis://" + addr, "redis://" + addr + "/1", "redis://:of-the-master@" + addr, "redis+cluster://" + addr} {
		backendtest.Refuses(t, driver.Open(t, url), backendtest.Permanent, remedy)
		backendtest.Findings(t, driver.Open(t, url), "^failed .*"+remedy)
	}
	backendtest.Acquire(t, driver.Open(t, sentinels.URL()), "k")
}

func TestUnknownCommandOfAnOrdinaryServer(t *testing.T) {
	t.Parallel()
	server := testserver.StartRedis(t, testserver.RedisConfig{Args: []string{"--rename-command", "TIME", "CLOCK"}})

	backendtest.Refuses(t, driver.Open(t, server.URL()), backendtest.Permanent, "Redis 6.2 or later")
}
