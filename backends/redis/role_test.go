package redis_test

import (
	"path"
	"strings"
	"testing"

	"github.com/lockrun/lockrun/backends/backendtest"
	"github.com/lockrun/lockrun/internal/testkit/testserver"
)

// The Sentinels keep naming a server for a while after it has become a replica.
func TestWritableReplicaGrantsNoLock(t *testing.T) {
	t.Parallel()
	sentinels := testserver.StartSentinels(t, testserver.SentinelConfig{})
	named := sentinels.Servers[0]
	for _, sentinel := range sentinels.Sentinels {
		sentinel.Must("SENTINEL", "SET", path.Base(sentinels.URL()), "down-after-milliseconds", "3600000")
	}

	connected := driver.Open(t, sentinels.URL())
	backendtest.Acquire(t, connected, "before")

	host, port, _ := strings.Cut(testserver.StartRedis(t, testserver.RedisConfig{}).Addr(), ":")
	named.Must("CONFIG", "SET", "replica-read-only", "no")
	named.Must("REPLICAOF", host, port)

	backendtest.Refuses(t, driver.Open(t, sentinels.URL()), backendtest.Temporary, named.Addr()+".*is a replica")
	backendtest.Fails(t, backendtest.Try(t.Context(), connected, "connected"), backendtest.Temporary, "is a replica")

	named.Must("REPLICAOF", "NO", "ONE")
	backendtest.Acquire(t, connected, "after")

	named.Must("ACL", "SETUSER", "default", "-info")
	backendtest.Release(t, backendtest.Acquire(t, driver.Open(t, sentinels.URL()), "without-info"))
}
