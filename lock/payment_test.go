package lock_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// These tests cover payOnce, the example shown in docs/go.md.

func TestConcurrentOrdersAreEachPaidOnce(t *testing.T) {
	client, _ := newClient(t)

	var payments [5]atomic.Int32
	var all sync.WaitGroup
	for request := range 2 * len(payments) {
		order := request % len(payments)
		pay := func(context.Context) error {
			payments[order].Add(1)
			time.Sleep(5 * time.Millisecond)
			return nil
		}

		all.Go(func() {
			if answer := payOnce(t.Context(), client, fmt.Sprint("order-", order), pay); answer != "paid" {
				t.Errorf("order %d: %s", order, answer)
			}
		})
	}
	all.Wait()

	for order := range payments {
		if n := payments[order].Load(); n != 1 {
			t.Errorf("order %d was paid %d times", order, n)
		}
	}
}

func TestOnlyAPaymentThatHasStartedNeedsAPerson(t *testing.T) {
	client, _ := newClient(t)

	var busy string
	wantError(t, client.Run(t.Context(), "payments", func(ctx context.Context) error {
		busy = payOnce(ctx, client, "order-1", nothing)
		return nil
	}), nil)
	if !strings.HasPrefix(busy, "try again") {
		t.Errorf("while the key is held: got %s", busy)
	}

	ctx, cancel := context.WithCancel(t.Context())
	payOnce(ctx, client, "order-1", func(context.Context) error { cancel(); return ctx.Err() })
	if answer := payOnce(t.Context(), client, "order-1", nothing); !strings.HasSuffix(answer, "call a person") {
		t.Errorf("after a payment that was cut short: %s", answer)
	}
}
