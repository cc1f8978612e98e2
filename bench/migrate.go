package main

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"time"

	"github.com/lockrun/lockrun/compat/releases"
)

// measureMigration measures lockrun migrate on data of the oldest release. Half of the records are runs with a done-mark.
// Kafka's are all in memory at once, and the others' one key at a time.
func measureMigration(b *bench) {
	const runs, mostMB = 500, 200
	keys := max(1, b.records/10/(2*runs))

	b.header(fmt.Sprint("migrate ", 2*runs*keys, " records"), "peak memory")
	for _, store := range []string{"SQLite", "Redis", "MariaDB", "ZooKeeper", "Kafka"} {
		b.row(store, func(t tb) string {
			url := storeURL(t, store)
			must(t, releases.FillLayout0(url, keys, runs))

			said, peak := peakResidentMB(t, b.lockrun, "migrate", "--backend", url)
			if !strings.Contains(said, fmt.Sprint("records: ", 2*runs*keys)) || peak > mostMB {
				t.Fatalf("lockrun took %d MB, and said %s", peak, said)
			}
			return fmt.Sprint(peak, "MB")
		})
	}
}

// peakResidentMB runs a command, and reads its high-water mark meanwhile. Its rusage would include this program's.
func peakResidentMB(t tb, argv ...string) (printed string, peak int) {
	var out strings.Builder
	cmd := exec.Command(argv[0], argv[1:]...)
	cmd.Stdout, cmd.Stderr = &out, &out
	must(t, cmd.Start())

	for kilobytes := 0; ; time.Sleep(10 * time.Millisecond) {
		status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", cmd.Process.Pid))
		_, rest, _ := strings.Cut(string(status), "VmHWM:")
		if _, err := fmt.Sscan(rest, &kilobytes); err != nil { // it has exited
			break
		}
		peak = kilobytes >> 10
	}

	if err := cmd.Wait(); err != nil {
		t.Fatalf("%q: %v: %s", argv, err, &out)
	}
	return out.String(), peak
}
