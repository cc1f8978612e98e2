package redis_test

import (
	"crypto/rand"
	"testing"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/backendtest"
	"github.com/lockrun/lockrun/backends/redis"
	"github.com/lockrun/lockrun/internal/testkit/testserver"
)

var driver = backendtest.Driver[backends.Store](redis.Open)

func TestRedis(t *testing.T) {
	t.Parallel()
	server := testserver.StartRedis(t, testserver.RedisConfig{})
	url := addUser(server, "lockrun", layout1ACL) // these permissions must remain sufficient

	backendtest.RunStore(t, func(t *testing.T) backendtest.Opener {
		return driver.Opener(t, url+"?prefix=lockrun:"+rand.Text()+":")
	})
}
