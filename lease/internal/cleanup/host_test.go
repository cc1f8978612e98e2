package cleanup_test

import (
	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/lease"
	. "github.com/lockrun/lockrun/lease/internal/leasetest"
)

// host returns a new backend on s, which simulates a separate host.
func host(s backends.Store) Backend { return lease.New(s, backends.Options{}).(Backend) }
