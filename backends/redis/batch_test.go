package redis_test

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends/backendtest"
	"github.com/lockrun/lockrun/internal/testkit/testserver"
)

// Requests that share a pipeline get their own responses, and are not affected by each other's
// errors or cancellation.
func TestGoroutinesSharePipelines(t *testing.T) {
	t.Parallel()
	server := testserver.StartRedis(t, testserver.RedisConfig{})
	server.Do("LPUSH", "lockrun:k/list", "x")

	p := testserver.StartProxy(t, server.Addr())
	p.Delay(10 * time.Millisecond)
	s := driver.Open(t, "redis://"+p.Addr())

	const goroutines = 100
	var all sync.WaitGroup
	for i := range goroutines {
		all.Go(func() {
			name := fmt.Sprint("k/", i)
			written, _, err := s.Swap(t.Context(), name, "", []byte(name))
			if err != nil {
				t.Error(err)
			}

			if _, _, err := s.Load(t.Context(), "k/list"); err == nil {
				t.Error("a list was read as a document")
			}

			hasty, cancel := context.WithTimeout(t.Context(), time.Duration(i)*100*time.Microsecond)
			defer cancel()
			_, _, _ = s.Load(hasty, name)

			items, _, err := s.Load(t.Context(), name)
			if err != nil || items[0].Version != written.Version || string(items[0].Data) != name {
				t.Errorf("%s is %q, %v", name, items, err)
			}
		})
	}
	all.Wait()

	if n := p.Requests(); n > 2*goroutines {
		t.Errorf("%d requests took %d round trips", 4*goroutines, n)
	}
}

func TestNotificationAvoidsARead(t *testing.T) {
	t.Parallel()
	server := testserver.StartRedis(t, testserver.RedisConfig{})
	p := testserver.StartProxy(t, server.Addr())

	const untilItListens = 2 // SUBSCRIBE and a read
	backendtest.NoticeSuffices(t, p, driver.Open(t, "redis://"+p.Addr()), driver.Open(t, server.URL()), untilItListens, "PERSIST")
}
