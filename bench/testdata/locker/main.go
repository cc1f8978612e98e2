// Command locker runs 200 empty functions under package lock. Its arguments are a SQLite URL and
// a prefix for the keys. The benchmarks compile it against each of two releases.
package main

import (
	"context"
	"fmt"
	"log"
	"os"

	"github.com/lockrun/lockrun/backends/sqlite"
	"github.com/lockrun/lockrun/lock"
)

func main() {
	client, err := lock.Open(sqlite.Open, os.Args[1])
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()

	for i := range 200 {
		key, order := fmt.Sprint(os.Args[2], i%2), lock.RunID(fmt.Sprint(i))
		if err := client.Run(context.Background(), key, func(context.Context) error { return nil }, order); err != nil {
			log.Fatal(err)
		}
	}
}
