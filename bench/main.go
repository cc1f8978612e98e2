// Command bench measures lockrun and its peers on real servers, and prints the tables of bench/README.md.
// Run it on Linux, from the root of the repository:
//
//	make bench BENCHFLAGS='-only start,memory'
package main

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/lockrun/lockrun/internal/testserver"
)

// tb is the scope of a measurement. As in a test, Fatalf ends it, and whatever it started is cleaned up.
type tb = testserver.TB

// bench is one run of this program.
type bench struct {
	lockrun string
	against string // another build of lockrun, or "" for the latest release
	sizes
	out    io.Writer
	failed atomic.Bool
}

type sizes struct {
	runs      int // of each command that is timed
	rounds    int // of each measurement with contenders
	handovers int
	burst     int // processes that try one key
	queue     int // processes that wait for one key
	crowd     int // connections that try one key
	records   int // in the history
}

var (
	full  = sizes{runs: 300, rounds: 3, handovers: 7, burst: 200, queue: 100, crowd: 1000, records: 1_000_000}
	quick = sizes{runs: 10, rounds: 1, handovers: 3, burst: 10, queue: 20, crowd: 150, records: 3000}
)

// The tables, in the order in which they are printed. The slow ones run only on request.
const (
	usualParts = "start,trips,etcd,queues,peers,handover,memory,faults,crowd,history,keys,reads,disk"
	slowParts  = "growth,migrate"
)

var parts = map[string]func(*bench){
	"start":    measureStart,
	"trips":    measureTrips,
	"etcd":     measureEtcd,
	"queues":   measureQueues,
	"peers":    comparePeers,
	"handover": measureHandover,
	"memory":   measureMemory,
	"faults":   measureFaults,
	"crowd":    measureCrowds,
	"history":  measureHistory,
	"keys":     measureManyKeys,
	"reads":    measureReads,
	"disk":     measureDisk,
	"growth":   measureGrowth,
	"migrate":  measureMigration,
}

func main() {
	var report strings.Builder
	b := &bench{sizes: full, out: io.MultiWriter(os.Stdout, &report)}
	flag.StringVar(&b.lockrun, "lockrun", "./lockrun", "the `program` to measure")
	flag.StringVar(&b.against, "against", "", "a `build` of lockrun to compare with, instead of the latest release")
	flag.BoolFunc("quick", "use small counts, to check that everything works", func(string) error { b.sizes = quick; return nil })
	only := flag.String("only", usualParts, "the `tables` to print; there are also "+slowParts)
	update := flag.Bool("update", false, "also write the tables into bench/README.md")
	flag.Parse()

	err := b.run(strings.Split(*only, ","))
	if *update {
		err = errors.Join(err, updateReadme("bench/README.md", report.String()))
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
}

func (b *bench) run(names []string) error {
	if i := slices.IndexFunc(names, func(name string) bool { return parts[name] == nil }); i >= 0 {
		return fmt.Errorf("unknown table %q; choose from %s,%s", names[i], usualParts, slowParts)
	}
	fmt.Fprintf(b.out, "<!--date-->\nMeasured on %s, with %d cores.\n\n", time.Now().Format(time.DateOnly), runtime.NumCPU())
	for _, name := range names {
		fmt.Fprintf(b.out, "<!--%s-->\n", name)
		parts[name](b)
		fmt.Fprintln(b.out)
	}
	if b.failed.Load() {
		return errors.New("some measurements failed; see the messages above")
	}
	return nil
}

// updateReadme replaces each paragraph of the file that starts with the same line as a paragraph of the report.
func updateReadme(file, report string) error {
	text, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	paragraphs := strings.Split(string(text), "\n\n")
	for table := range strings.SplitSeq(report, "\n\n") {
		marker, _, _ := strings.Cut(table, "\n")
		for i, p := range paragraphs {
			if marker != "" && strings.HasPrefix(p, marker) {
				paragraphs[i] = table
			}
		}
	}
	return os.WriteFile(file, []byte(strings.Join(paragraphs, "\n\n")), 0o644)
}
