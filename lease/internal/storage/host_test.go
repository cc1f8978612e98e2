package storage_test

import (
	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/lease"
	. "github.com/lockrun/lockrun/lease/internal/leasetest"
)

// host connects one host to a store.
func host(s backends.Store) Backend { return lease.New(s, backends.Options{}).(Backend) }
