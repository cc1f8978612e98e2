// Command stores injects ordinary faults into each of the fourteen stores while jobs use them, and
// prints a table of the results. It also stalls the replication of each replicated set-up that the
// manual calls safe, and then promotes a replica. Finally, it checks that a stalled MySQL or
// MariaDB does not block the host, and that a locked table does not exhaust MySQL's connections.
//
//	make platforms PLATFORMSFLAGS='-on stores'
//	make platforms PLATFORMSFLAGS='-on stores -run Kafka:.password'
//	make platforms PLATFORMSFLAGS='-on stores -run failover'
//
// Each cell of the table starts its own instance of a server that make test has installed. Stores
// that are not installed are skipped. The exit code is 0 if all other cells pass, 1 if any cell
// fails, and 2 if the cells could not be run.
package main

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/lockrun/lockrun/internal/testkit/sandbox"
	"github.com/lockrun/lockrun/internal/testkit/testserver"
)

// kind is a type of fault, and a column of the result table.
type kind string

const (
	restart     kind = "restart"
	password    kind = "password or key"
	certificate kind = "certificate"
	writes      kind = "rejected writes"
	network     kind = "network faults"
	switchover  kind = "switchover"
)

var kinds = []kind{restart, password, certificate, writes, network, switchover}

// store is a store under test, and a row of the result table.
type store struct {
	name string

	// stage starts a server, configures h to use it, and returns the event of kind k.
	stage func(h *host, k kind) event

	// pair starts a primary and a replica. If it is nil, the store has no switchover case.
	pair func(testserver.TB) testserver.Pair

	shuffles bool            // the client tries a host's addresses in random order
	mocked   bool            // a faultProxy simulates the events
	lacks    map[kind]string // the kinds that do not apply, with the reason
}

var stores = []store{
	{name: "PostgreSQL", stage: stagePostgres, pair: testserver.StartPostgresPair},
	{name: "MariaDB", stage: stageMariaDB, pair: testserver.StartMariaDBPair},
	{name: "Redis", stage: stageRedis, pair: testserver.StartRedisPair},
	{name: "etcd", stage: stageEtcd},
	{name: "Kubernetes", stage: stageKubernetes},
	{name: "NATS", stage: stageNATS, shuffles: true},
	{name: "ZooKeeper", stage: stageZooKeeper},
	{name: "Kafka", stage: stageKafka},
	{name: "S3", stage: stageS3, mocked: true},
	{name: "Google Cloud Storage", stage: stageGCS, mocked: true},
	{name: "Azure Blob", stage: stageAzure, mocked: true},
	{name: "DynamoDB", stage: stageDynamoDB, mocked: true},
	{name: "Firestore", stage: stageFirestore, mocked: true},
	{name: "SQLite", stage: stageSQLite, lacks: map[kind]string{restart: "no server", password: "no authentication", certificate: "no network", network: "no network"}},
}

// cell is one test case: one kind of fault on one store.
type cell struct {
	store
	kind
	result string

	custom func(*host) // plays a cell that is not part of the table; nil for the others
}

func (c *cell) String() string { return fmt.Sprintf("%s: %s", c.name, c.kind) }

var (
	pattern   = flag.String("run", "", "run only the cells whose names match this regular expression")
	scenarios = flag.String("scenario", "", "run only the network, switchover and failover scenarios whose names match this regular expression")
	list      = flag.Bool("list", false, "print the names of the cells")
	parallel  = flag.Int("parallel", 6, "number of cells to run concurrently")
	restarts  = flag.Int("restarts", 3, "number of restarts per server; a starting server returns misleading errors only briefly")
	copies    = flag.Int("copies", 1, "number of concurrent copies of each failover scenario")
	program   = flag.String("lockrun", "", "lockrun binary to test, such as an earlier release (default: build this tree)")
	verbose   = flag.Bool("v", false, "print lockrun's output, even for cells that pass")
)

func main() {
	flag.Parse()
	os.Exit(sandbox.Run(func() int {
		passed, err := playAll()
		switch {
		case err != nil:
			fmt.Fprintln(os.Stderr, "stores:", err)
			return 2
		case !passed:
			return 1
		}

		return 0
	}))
}

func playAll() (passed bool, err error) {
	all, chosen, err := choose()
	if err != nil {
		return false, err
	}

	if *list {
		for _, c := range chosen {
			fmt.Printf("%-12s %s\n", "stores", c)
		}
		return true, nil
	}

	if len(chosen) > 0 {
		if err := installLockrun(); err != nil {
			return false, err
		}
	}

	failures := make([]error, len(chosen))
	semaphore := make(chan struct{}, max(*parallel, 1))

	var playing sync.WaitGroup
	for i, c := range chosen {
		semaphore <- struct{}{}
		playing.Go(func() {
			failures[i] = c.play()
			<-semaphore
		})
	}
	playing.Wait()

	if slices.ContainsFunc(chosen, func(c *cell) bool { return c.custom == nil }) {
		fmt.Print(table(all))
	}
	return errors.Join(failures...) == nil, nil
}

func lockrunPath() string { return filepath.Join(sandbox.Path(), "lockrun") }

// installLockrun puts the program under test on the PATH of the runs.
func installLockrun() error {
	if *program == "" {
		return sandbox.Build(".", lockrunPath(), "")
	}

	path, err := filepath.Abs(*program)
	if err != nil {
		return err
	}
	return os.Symlink(path, lockrunPath())
}

// choose returns all cells in column order, and the cells that -run selects.
func choose() (all, chosen []*cell, err error) {
	wanted, err := regexp.Compile(*pattern)
	if err != nil {
		return nil, nil, fmt.Errorf("-run: %w", err)
	}

	for _, k := range kinds {
		for _, s := range stores {
			c := &cell{store: s, kind: k, result: "– not run"}
			all = append(all, c)

			if why := s.lacks[k]; why != "" {
				c.result = "– " + why
			} else if wanted.MatchString(c.String()) && (k != switchover || s.pair != nil) {
				chosen = append(chosen, c)
			}
		}
	}

	for _, c := range slices.Concat(failoverCells(), stallCells(), tableLockCells()) {
		if wanted.MatchString(c.String()) {
			chosen = append(chosen, c)
		}
	}

	return all, chosen, nil
}

func (c *cell) playRounds(h *host) {
	rounds := 1
	if c.kind == restart {
		rounds = *restarts
	}

	e := c.stage(h, c.kind)
	h.initStore()
	for n := range rounds {
		playRound(h, e, c.kind, n)
	}
}

// play runs the cell, sets c.result, and prints the verdict.
func (c *cell) play() error {
	if c.kind == serverStall && os.Getenv(isolatedVariable) == "" {
		return c.playIsolated()
	}

	began := time.Now()
	var h *host
	err := testserver.Run(func(t testserver.TB) {
		h = newHost(t)
		switch {
		case c.custom != nil:
			c.custom(h)
		case c.kind == network:
			playNetworkFaults(h, c.store)
		case c.kind == switchover:
			playSwitchover(h, c.store)
		default:
			c.playRounds(h)
		}
	})

	verdict, details := "ok", ""
	switch {
	case errors.Is(err, testserver.ErrSkipped):
		verdict, details, c.result = "skip", err.Error()+"\n", "– not installed"
		err = nil
	case err != nil:
		verdict, details, c.result = "FAIL", err.Error()+"\n", "FAILED"
	case c.mocked:
		c.result = "once (mock)"
	default:
		c.result = "once"
	}

	if h != nil && (err != nil || *verbose) {
		details += h.transcript()
	}
	fmt.Printf("%-4s %-12s %s (%s)\n%s", verdict, "stores", c, time.Since(began).Round(time.Second), details)

	return err
}

func table(all []*cell) string {
	var text strings.Builder

	text.WriteString("| store |")
	for _, k := range kinds {
		fmt.Fprintf(&text, " %s |", k)
	}
	text.WriteString("\n|---|" + strings.Repeat("---|", len(kinds)) + "\n")

	for row, s := range stores {
		fmt.Fprintf(&text, "| %s |", s.name)
		for column := range kinds {
			fmt.Fprintf(&text, " %s |", all[column*len(stores)+row].result)
		}
		text.WriteString("\n")
	}

	return text.String()
}
