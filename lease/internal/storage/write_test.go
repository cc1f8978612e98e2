package storage_test

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/memory"
	"github.com/lockrun/lockrun/internal/storekit/documents"
	"github.com/lockrun/lockrun/internal/testkit/hookstore"
	. "github.com/lockrun/lockrun/lease/internal/leasetest"
)

// immutable wraps s in a store that rejects every write as a conflict.
func immutable(s backends.Store) backends.Store {
	return &hookstore.Store{Store: s, OnSwap: func(ctx context.Context, name, _ string, _ []byte) (backends.Item, time.Time, error) {
		return documents.Conflict(ctx, s, name)
	}}
}

func TestAConflictWithoutAChangeIsAnError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), backends.DefaultTimeout)
		defer cancel()

		_, err := host(immutable(memory.New(nil))).Acquire(ctx, Request(""))
		if !strings.Contains(DescribeError(err), "rejects writes as conflicts") {
			t.Error(err)
		}
	})
}
