package lease_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/memory"
	"github.com/lockrun/lockrun/lease"
)

// This example acquires, renews and releases a lease. Any [backends.Store] can replace the
// in-memory store, including one of your own.
func ExampleNew() {
	ctx := context.Background()
	backend := lease.New(memory.New(nil), backends.Options{})
	defer backend.Close()

	acquire := func(holder string) (backends.Lease, error) {
		return backend.Acquire(ctx, backends.Request{
			Key:    "backup",
			Owner:  backends.NewOwner(), // identifies this run
			Holder: holder,
			TTL:    time.Minute,
			Slots:  1,
		})
	}

	held, err := acquire("host-1")
	if err != nil {
		log.Fatal(err)
	}

	_, err = acquire("host-2")
	if refusal, ok := errors.AsType[*backends.HeldError](err); ok {
		fmt.Println("held by", refusal.Holder)
	}

	// The holder must renew the lease before its TTL expires, or stop working.
	if err := held.Renew(ctx, time.Minute); err != nil {
		log.Fatal(err)
	}
	if err := held.Release(ctx, backends.End{Outcome: backends.Succeeded}); err != nil {
		log.Fatal(err)
	}

	next, err := acquire("host-2")
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("fencing token increased:", next.Grant().Token > held.Grant().Token)

	// Output:
	// held by host-1
	// fencing token increased: true
}
