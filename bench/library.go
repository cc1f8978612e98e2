package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/bsm/redislock"
	"github.com/jackc/pgx/v5"
	goredis "github.com/redis/go-redis/v9"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/redis"
	"github.com/lockrun/lockrun/backends/sqldb"
	"github.com/lockrun/lockrun/lock"
)

// locker acquires the lock for key, and releases it.
type locker func(ctx context.Context, key string) error

// libraryGoals compares package lock with the most minimal alternatives. Each run uses a new key.
func (b *bench) libraryGoals() {
	onRedis := func(goroutines int, delay time.Duration, limit float64) {
		name := fmt.Sprintf("package `lock` on Redis %s, %d at a time, against bsm/redislock", networkLabel(delay), goroutines)
		b.row(name, func(t tb) string {
			url := storeWithLatency(t, "Redis", delay)
			return b.rates(t, goroutines, packageLock(t, redis.Open, url), redisLock(t, url), limit)
		})
	}
	onRedis(1, time.Millisecond, 0.85)
	onRedis(50, 0, noGoal)

	b.row("package `lock` on PostgreSQL over loopback, 300 at a time, against a bare row lock", func(t tb) string {
		url := storeURL(t, "PostgreSQL")
		output(t, b.lockrun, "init", "--backend", url)

		return b.rates(t, 300, packageLock(t, sqldb.Open, url), rowLock(t, url), 0.3)
	})
}

// rates returns the cells that compare the runs per second of two lockers. Any error fails the row.
func (b *bench) rates(t tb, goroutines int, ours, theirs locker, least float64) string {
	m := interleave(b.handovers, timePerRun(t, goroutines, ours), timePerRun(t, goroutines, theirs))
	rate := func(d time.Duration) string { return fmt.Sprintf("%.0f/s", 1/d.Seconds()) }

	if least == noGoal {
		return cells(rate(m[0]), rate(m[1]), ratio(m[1], m[0]), "no error")
	}

	met := float64(m[1])/float64(m[0]) >= least-0.005
	return cells(rate(m[0]), rate(m[1]), ratio(m[1], m[0]), goal(fmt.Sprint("at least ", least, ", no error"), met))
}

// keyCounter gives each run a new key, and so also counts the runs.
var keyCounter atomic.Int64

// timePerRun returns a sampler that calls run from several goroutines for half a second, and
// divides the elapsed time by the number of calls.
func timePerRun(t tb, goroutines int, run locker) sampler {
	const while = 500 * time.Millisecond

	return func() time.Duration {
		var all sync.WaitGroup
		errs, before, began := make([]error, goroutines), keyCounter.Load(), time.Now()

		for i := range goroutines {
			all.Go(func() {
				for errs[i] == nil && time.Since(began) < while {
					errs[i] = run(context.Background(), fmt.Sprint("order-", keyCounter.Add(1)))
				}
			})
		}
		all.Wait()
		must(t, errors.Join(errs...))

		return time.Since(began) / time.Duration(keyCounter.Load()-before)
	}
}

func packageLock(t tb, driver backends.OpenFunc, url string) locker {
	client, err := lock.Open(driver, url)
	must(t, err)
	t.Cleanup(func() { client.Close() })

	return func(ctx context.Context, key string) error {
		return client.Run(ctx, key, func(context.Context) error { return nil })
	}
}

func redisLock(t tb, url string) locker {
	options, err := goredis.ParseURL(url)
	must(t, err)
	client := goredis.NewClient(options)
	t.Cleanup(func() { client.Close() })

	locks := redislock.New(client)
	return func(ctx context.Context, key string) error {
		held, err := locks.Obtain(ctx, key, time.Minute, nil)
		if err != nil {
			return err
		}
		return held.Release(ctx)
	}
}

// rowLock locks by inserting a row and unlocks by deleting it. It uses prepared statements, and the
// same number of connections as package lock.
func rowLock(t tb, url string) locker {
	pool := make(chan *pgx.Conn, 10)
	for range cap(pool) {
		conn, err := pgx.Connect(context.Background(), url)
		must(t, err)
		t.Cleanup(func() { conn.Close(context.Background()) })
		pool <- conn
	}

	exec := func(ctx context.Context, statement string, args ...any) error {
		conn := <-pool
		defer func() { pool <- conn }()

		_, err := conn.Exec(ctx, statement, args...)
		return err
	}
	must(t, exec(context.Background(), "CREATE TABLE locks (name text PRIMARY KEY, until timestamptz)"))

	return func(ctx context.Context, key string) error {
		if err := exec(ctx, "INSERT INTO locks VALUES ($1, now() + interval '1 minute')", key); err != nil {
			return err
		}
		return exec(ctx, "DELETE FROM locks WHERE name = $1", key)
	}
}
