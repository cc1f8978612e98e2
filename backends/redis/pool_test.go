package redis_test

import (
	"runtime"
	"sync"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/storekit/limiter"
	"github.com/lockrun/lockrun/internal/testkit/testserver"
)

// Renewals are not batched, so a crowd of them uses every connection that it can get.
func TestPipelinesHaveNoSecondPool(t *testing.T) {
	t.Parallel()
	proxy := testserver.StartProxy(t, testserver.StartRedis(t, testserver.RedisConfig{}).Addr())
	proxy.Delay(50 * time.Millisecond)
	s := driver.OpenWith(t, "redis://"+proxy.Addr(), backends.Options{Timeout: time.Minute})

	poolSize := 10 * runtime.GOMAXPROCS(0) // the default of go-redis
	var crowd sync.WaitGroup
	for range 2 * poolSize {
		crowd.Go(func() {
			if _, _, err := s.Load(limiter.ForRenewal(t.Context()), "k/x"); err != nil {
				t.Error(err)
			}
		})
	}
	crowd.Wait()

	if n := int(proxy.Accepted()); n > poolSize {
		t.Errorf("the store opened %d connections, want at most %d", n, poolSize)
	}
}
