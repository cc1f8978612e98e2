package lock_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/memory"
	"github.com/lockrun/lockrun/backends/sqlite"
	"github.com/lockrun/lockrun/lock"
)

func Example() {
	dir, err := os.MkdirTemp("", "example")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)

	// Across hosts: lock.Open(redis.Open, "redis://cache:6379")
	client, err := lock.Open(sqlite.Open, "sqlite://"+dir+"/locks.db")
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()

	sendInvoices := func(context.Context) error {
		fmt.Println("sending the invoices")
		return nil
	}

	for range 2 {
		err := client.Run(context.Background(), "invoices", sendInvoices, lock.RunID("2026-11"))
		if lock.Skipped(err) {
			fmt.Println("nothing to do")
		} else if err != nil {
			log.Fatal(err)
		}
	}

	// Output:
	// sending the invoices
	// nothing to do
}

// A downstream system that stores the highest fencing token it has seen can reject writes from a
// holder whose lease has expired.
func ExampleToken() {
	client, err := lock.Open(memory.Open, "memory://")
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()

	var highest int64
	write := func(ctx context.Context) error {
		fmt.Println("newer than the last writer:", lock.Token(ctx) > highest)
		highest = lock.Token(ctx)
		return nil
	}

	for range 2 {
		if err := client.Run(context.Background(), "ledger", write); err != nil {
			log.Fatal(err)
		}
	}

	// Output:
	// newer than the last writer: true
	// newer than the last writer: true
}

// A deployment needs the locks for both the database and the CDN, and acquires either both or
// neither.
func ExampleWith() {
	client, err := lock.Open(memory.Open, "memory://")
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()

	deploy := func(context.Context) error {
		fmt.Println("deploying")
		return nil
	}
	tryDeploy := func(context.Context) error {
		err := client.Run(context.Background(), "deploy", deploy, lock.RunID("v42"), lock.With("database", "cdn"))
		fmt.Println("skipped:", lock.Skipped(err))
		return nil
	}

	// Try to deploy while another job holds the "cdn" key.
	if err := client.Run(context.Background(), "cdn", tryDeploy); err != nil {
		log.Fatal(err)
	}
	_ = tryDeploy(context.Background())

	// Output:
	// skipped: true
	// deploying
	// skipped: false
}

// At most two heavy jobs use the database concurrently, and each job can look up which of the two
// slots it holds.
func ExampleWithSlot() {
	client, err := lock.Open(memory.Open, "memory://")
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()

	export := func(ctx context.Context) error {
		_, slot := lock.Held(ctx, "heavy")
		fmt.Println("exporting in slot", slot)
		return nil
	}

	err = client.Run(context.Background(), "export", export, lock.WithSlot("heavy", 2), lock.About("export for the warehouse"))
	if err != nil {
		log.Fatal(err)
	}

	// Output:
	// exporting in slot 0
}

// If another host is already running tonight's scheduled job, this host waits, and takes over if
// the other host dies.
func ExampleStandby() {
	client, err := lock.Open(memory.Open, "memory://")
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()

	closeDay := func(ctx context.Context) error {
		tick, err := time.Parse(time.RFC3339, lock.RunIDOf(ctx))
		fmt.Println("closing the day at", tick.Format("15:04"))
		return err
	}

	err = client.Run(context.Background(), "close-day", closeDay, lock.Schedule("CRON_TZ=UTC 0 2 * * *"), lock.Standby(time.Hour))
	switch {
	case errors.Is(err, lock.ErrUnavailable):
		log.Fatal("the store is down: ", err)
	case err != nil && !lock.Skipped(err):
		log.Fatal(err)
	}

	// Output:
	// closing the day at 02:00
}

// payOnce is an example of application code. Calling it repeatedly is safe, because pay is started
// at most once per order.
func payOnce(ctx context.Context, client *lock.Client, order string, pay func(context.Context) error) string {
	if order == "" {
		return "no order number"
	}

	started := false
	start := func(ctx context.Context) error {
		started = true
		return pay(ctx)
	}

	err := client.Run(ctx, "payments", start, lock.RunID(order), lock.Attempts(1), lock.Wait(time.Minute))
	held, isHeld := errors.AsType[*backends.HeldError](err)

	switch {
	case err == nil, lock.Skipped(err) && errors.Is(err, lock.ErrDone):
		return "paid"
	case started, lock.Skipped(err) && isHeld && held.Attempts > 0:
		return "may be half done: call a person"
	default:
		return "try again: " + err.Error()
	}
}

// Tests can use a client with the in-memory store, which follows the same lease rules as every
// other store.
func Example_testing() {
	client, err := lock.Open(memory.Open, "memory://")
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()

	pay := func(context.Context) error { return errors.New("the bank did not answer") }
	for range 2 {
		fmt.Println(payOnce(context.Background(), client, "order-17", pay))
	}

	// Output:
	// may be half done: call a person
	// may be half done: call a person
}
