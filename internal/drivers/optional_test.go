package drivers

import (
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/backendtest"
	"github.com/lockrun/lockrun/backends/memory"
	"github.com/lockrun/lockrun/backends/redis"
	"github.com/lockrun/lockrun/internal/client/holder"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/storekit/dial"
	"github.com/lockrun/lockrun/lease"
)

func TestAnUnresolvableOptionalStoreDelaysARunOnlyBriefly(t *testing.T) {
	t.Parallel()

	for _, role := range []string{"record", "fallback"} {
		unresolvable := backendtest.Driver[backends.Store](redis.Open).Open(t, "redis://"+role+".test")
		optional := core.Of(lease.New(unresolvable, backends.Options{}))
		store := core.Of(lease.New(memory.New(nil), backends.Options{}))

		o := holder.Options{Timeout: 3 * time.Second}
		if role == "record" {
			o.Others = []core.Backend{optional}
		} else {
			store = holder.Combine(store, holder.Advisory(optional, "", func(error) {}))
		}

		began := time.Now()
		_, err := holder.Acquire(dial.WithAllowance(t.Context()), store, backendtest.Request("k"), o)
		if took := time.Since(began); err != nil || took > dial.Allowance/2 {
			t.Errorf("%s store: got %v after %v", role, err, took)
		}
	}
}
