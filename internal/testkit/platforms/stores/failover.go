package main

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lockrun/lockrun/internal/testkit/testserver"
)

// A failover cell stalls replication while runs on host a use the primary, promotes the replica,
// and starts the same runs on host b. The old primary keeps running, as it does after a network
// partition.

const (
	// stallTime exceeds stalledTTL, the ten seconds after which semi-synchronous replication turns
	// asynchronous by default, and the twenty seconds for which lockrun release retries.
	stallTime  = 25 * time.Second
	stalledTTL = "20s"

	// breakInterval is shorter than the half second for which a Redis write waits for a replica.
	breakInterval = 400 * time.Millisecond
)

// The failover kinds differ in what happens to the connections that wait for the replica.
const (
	kept       kind = "failover with connections kept"
	dropped    kind = "failover with connections dropped by a proxy"
	terminated kind = "failover with connections terminated by an operator"
)

// setup is a replicated store with particular settings.
type setup struct {
	name  string
	start func(testserver.TB) testserver.Replicated
	kinds []kind
	cases []failoverCase

	// advice is the variable that doctor must name, or "" if the manual calls the set-up safe.
	advice string
}

const longTimeout = "timeout = 4294967295"

var (
	everyKind = []kind{kept, dropped, terminated}

	setups = []setup{
		{"Galera", testserver.ReplicateGalera, everyKind, everyCase, ""},
		{"MySQL 8.4", mysqlWith("rpl_semi_sync_source_" + longTimeout), everyKind, everyCase, ""},

		// The manual forbids KILL here: killing the leader of a group commit makes the server
		// acknowledge the group's other commits, which no client can detect.
		{"MariaDB", mariaDBWith("rpl_semi_sync_master_"+longTimeout, "rpl_semi_sync_master_wait_point = AFTER_SYNC"), []kind{kept, dropped}, everyCase, ""},
		{"PostgreSQL", synchronousPostgres, everyKind, everyCase, ""},
		{"PgBouncer", pooledPostgres, everyKind, everyCase, ""},
		{"Redis 7", redisOf(testserver.StartRedis), everyKind, everyCase, ""},
		{"Redis 8", redisOf(testserver.StartRedis8), everyKind, everyCase, ""},
		{"etcd", testserver.ReplicateEtcd, []kind{kept, dropped}, everyCase, ""},

		{"MariaDB with AFTER_COMMIT", mariaDBWith("rpl_semi_sync_master_" + longTimeout), []kind{kept, dropped}, leaseCases, "rpl_semi_sync_master_wait_point"},
		{"MariaDB with defaults", mariaDBWith(), []kind{kept}, controlCases, "rpl_semi_sync_master_timeout"},
		{"MySQL 8.4 with defaults", mysqlWith(), []kind{kept}, controlCases, "rpl_semi_sync_source_timeout"},
	}
)

func synchronousPostgres(t testserver.TB) testserver.Replicated {
	return testserver.ReplicatePostgres(t, testserver.StartPostgres(t, testserver.PostgresConfig{}))
}

// pooledPostgres has a pooler that gives up on a waiting commit before lockrun does.
func pooledPostgres(t testserver.TB) testserver.Replicated {
	primary := testserver.StartPostgres(t, testserver.PostgresConfig{})
	pooler := testserver.StartPgBouncer(t, primary, "default_pool_size = 100", "query_timeout = 4")

	r := testserver.ReplicatePostgres(t, primary)
	r.URL, r.Primary = pooler.URL(), pooler.Addr()
	return r
}

func mariaDBWith(settings ...string) func(testserver.TB) testserver.Replicated {
	return func(t testserver.TB) testserver.Replicated {
		r, _ := testserver.ReplicateMariaDB(t, settings...)
		return r
	}
}

func mysqlWith(settings ...string) func(testserver.TB) testserver.Replicated {
	return func(t testserver.TB) testserver.Replicated {
		r, _ := testserver.ReplicateMySQL(t, settings...)
		return r
	}
}

func redisOf(start func(testserver.TB, testserver.RedisConfig) *testserver.Redis) func(testserver.TB) testserver.Replicated {
	return func(t testserver.TB) testserver.Replicated { return testserver.ReplicateRedis(t, start) }
}

func failoverCells() (all []*cell) {
	for _, s := range setups {
		for _, k := range s.kinds {
			all = append(all, &cell{store: store{name: s.name}, kind: k, custom: func(h *host) { s.play(h, k) }})
		}
	}
	return all
}

func (s setup) play(h *host, k kind) {
	servers := s.start(h)
	h.use(servers.URL)
	h.initStore()

	var failures []error
	if k == kept {
		failures = append(failures, s.checkAdvice(h), playShortStall(servers))
	}

	f := &failover{Replicated: servers, kind: k, stalled: make(chan struct{}), promoted: make(chan struct{})}
	h.must(errors.Join(append(failures, f.play(s.cases))...))
}

var replicaAdvice = regexp.MustCompile(`"check":"replicas".*?"remedy":"([^"]+)"`)

// checkAdvice checks that doctor objects to the replication settings if and only if they are
// unsafe.
func (s setup) checkAdvice(h *host) error {
	doctor := h.spawn("doctor", "doctor", "--json", "--backend-timeout", "30s")
	doctor.wait()

	advice := replicaAdvice.FindString(doctor.output.String())
	if (advice == "") != (s.advice == "") || !strings.Contains(advice, s.advice) {
		return fmt.Errorf("  doctor's advice on replicas is %q, want advice on %q", advice, s.advice)
	}
	return nil
}

// failover takes all cases of a cell through one stall and one promotion.
type failover struct {
	testserver.Replicated
	kind kind

	beforeStall, beforePromotion sync.WaitGroup // the cases that are not ready for the next step
	stalled, promoted            chan struct{}
}

func (f *failover) play(cases []failoverCase) error {
	wanted, err := regexp.Compile(*scenarios)
	if err != nil {
		return err
	}
	cases = slices.DeleteFunc(slices.Clone(cases), func(c failoverCase) bool { return !wanted.MatchString(c.name) })
	cases = slices.Repeat(cases, max(*copies, 1))

	var running sync.WaitGroup
	failures := make([]error, len(cases))
	f.beforeStall.Add(len(cases))
	f.beforePromotion.Add(len(cases))
	for i, c := range cases {
		running.Go(func() { failures[i] = f.playCase(c, fmt.Sprint(i, "-job")) }) // no key is a prefix of another
	}

	f.beforeStall.Wait()
	f.Stall()
	close(f.stalled)

	stop := func() {}
	if f.kind == terminated {
		stop = repeat(f.Terminate)
	}
	defer stop()

	time.Sleep(stallTime)
	f.beforePromotion.Wait()
	f.Promote()
	close(f.promoted)

	running.Wait()
	return errors.Join(failures...)
}

// repeat calls do every breakInterval, until stop is called.
func repeat(do func()) (stop func()) {
	var stopped atomic.Bool
	var running sync.WaitGroup
	running.Go(func() {
		for ; !stopped.Load(); time.Sleep(breakInterval) {
			do()
		}
	})

	return func() { stopped.Store(true); running.Wait() }
}

func (f *failover) playCase(c failoverCase, key string) error {
	p := &payment{failover: f, key: key, stopDropping: func() {},
		readyForStall: sync.OnceFunc(f.beforeStall.Done), readyForPromotion: sync.OnceFunc(f.beforePromotion.Done)}
	defer p.readyForStall() // a case that fails must not block the others
	defer p.readyForPromotion()

	err := testserver.Run(func(t testserver.TB) {
		p.prepare(t)
		c.play(p)
	})
	if err != nil {
		return fmt.Errorf("  %s: %w\n%s", c.name, err, p.transcript())
	}
	if *verbose {
		fmt.Printf("  %s:\n%s", c.name, p.transcript())
	}
	return nil
}
