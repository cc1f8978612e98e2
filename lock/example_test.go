package lock_test

import (
	"context"
	"fmt"
	"log"
	"os"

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

// A system that remembers the highest token it has seen can reject a holder that was frozen past its lease.
func ExampleToken() {
	client, err := lock.Open(inMemory().open, "memory://")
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
