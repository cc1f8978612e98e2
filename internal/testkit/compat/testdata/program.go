// Program uses lockrun's Go API as it was in release 0.1.0. Usage: program URL PASSWORD RUN-ID...
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/multi"
	"github.com/lockrun/lockrun/backends/mysql"
)

func main() {
	ctx := context.Background()
	u, err := backends.ParseURL(os.Args[1])
	check(err)
	b, err := mysql.Open(ctx, u, backends.Options{Password: os.Args[2], Timeout: time.Minute})
	check(err)
	b = multi.New([]backends.Backend{b}, time.Minute)
	defer b.Close()

	for _, id := range os.Args[3:] {
		r := backends.Request{Key: "k", Owner: backends.NewOwner(), RunID: id, TTL: time.Minute, Slots: 1, Detached: true}
		check(r.Check())

		l, err := b.Acquire(ctx, r)
		if errors.As(err, new(*backends.DoneError)) {
			fmt.Println("done")
			continue
		}
		check(err)

		check(l.Grant().Check(r))
		check(l.Release(ctx, backends.End{Outcome: backends.Succeeded}))
		fmt.Println("ran")
	}
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
