package laterelease

import (
	"context"
	"encoding/json"
	"time"

	"github.com/lockrun/lockrun/internal/client/holder"
	"github.com/lockrun/lockrun/internal/client/storeset"
	"github.com/lockrun/lockrun/internal/config"
)

// expireTimeout is how long the guard retries an unavailable store.
const expireTimeout = 5 * time.Second

// crashOrders holds what the guard needs to end the lease of a killed lockrun.
type crashOrders struct {
	stores
	Key, Owner string
	With       []string
}

// EncodeOrders returns the orders for a run's guard.
func EncodeOrders(cfg *config.Config, owner string) string {
	o := crashOrders{stores: storesOf(cfg), Key: cfg.Key, Owner: owner, With: holder.Names(cfg.With)}
	encoded, _ := json.Marshal(o) // cannot fail for these field types
	return string(encoded)
}

// ExpireLease carries out the orders from [EncodeOrders]. The guard calls it after lockrun and all
// of the job's processes have died. open returns the stores of a configuration.
func ExpireLease(encoded string, open func(*config.Config) *storeset.Set) error {
	var o crashOrders
	if err := json.Unmarshal([]byte(encoded), &o); err != nil {
		return err
	}

	set := o.open(open, expireTimeout)
	defer set.Close()

	return set.Expire(context.Background(), o.Key, o.Owner, expireTimeout, o.With...)
}
