// Fill writes a long history using the packages of release 0.1.0. Usage: fill URL KEYS RUNS
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/firestore"
	"github.com/lockrun/lockrun/backends/kafka"
	"github.com/lockrun/lockrun/backends/mysql"
	"github.com/lockrun/lockrun/backends/redis"
	"github.com/lockrun/lockrun/backends/sqlite"
	"github.com/lockrun/lockrun/backends/zookeeper"
)

var drivers = map[string]backends.OpenFunc{"sqlite": sqlite.Open, "redis": redis.Open, "mysql": mysql.Open,
	"zookeeper": zookeeper.Open, "kafka": kafka.Open, "firestore": firestore.Open}

func main() {
	ctx := context.Background()
	keys, _ := strconv.Atoi(os.Args[2])
	runs, _ := strconv.Atoi(os.Args[3])
	u, err := backends.ParseURL(os.Args[1])
	check(err)

	scheme, _, _ := strings.Cut(u.Scheme, "+")
	b, err := drivers[scheme](ctx, u, backends.Options{Keep: backends.Keep{Runs: max(runs, 1000)}, Timeout: time.Minute})
	check(err)
	defer b.Close()
	if initer, ok := b.(backends.Initer); ok {
		check(initer.Init(ctx))
	}

	for i := range keys * runs {
		r := backends.Request{Key: fmt.Sprint("job-", i/runs), RunID: fmt.Sprint(i % runs), Owner: backends.NewOwner(),
			Holder: "web-1", Host: "web-1", PID: 1000 + i, TTL: time.Minute, Slots: 1, Last: true}
		l, err := b.Acquire(ctx, r)
		check(err)
		check(l.Release(ctx, backends.End{Outcome: backends.Succeeded, ExitCode: new(int), Duration: time.Second}))

		r.Owner = backends.NewOwner()
		_, err = b.Acquire(ctx, r)
		if !errors.As(err, new(*backends.DoneError)) {
			log.Fatalf("a run that is done got %v", err)
		}
	}
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
