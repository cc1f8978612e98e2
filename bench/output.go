package main

import (
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/lockrun/lockrun/internal/testkit/compat/releases"
)

const gigabyte = 1_000_000_000

// destinations lists the targets of a job's output, each with the shell command for newPrinter.
var destinations = []struct{ name, line string }{
	{"a file", `"$@" >"$0/out"`},
	{"a pipe", `set -o pipefail; "$@" | cat >/dev/null`},
	{"`/dev/null`", `"$@" >/dev/null`},
}

// measureOutput prints the cost of --keep-output for a job with a lot of output.
func measureOutput(b *bench) {
	b.header("with `--keep-output 16KB`", "lockrun", "baseline", "ratio", "goal")

	previous := releases.Latest()
	for _, to := range destinations {
		b.row("1 GB into "+to.name+", against "+previous.Version, func(t tb) string {
			ours, theirs := newPrinter(t, installed(t, b.lockrun), to.line, gigabyte), newPrinter(t, programOf(t, previous), to.line, gigabyte)
			return compareCells(b.pairs, ours.print, theirs.print, 1.2)
		})
	}

	b.peakMemoryRow()
}

// peakMemoryRow shows whether lockrun's memory grows with the amount of output.
func (b *bench) peakMemoryRow(options ...string) {
	b.row("peak memory with 1 GB into a pipe, against 100 MB", func(t tb) string {
		const line = `"$@" | cat >/dev/null`
		much := newPrinter(t, installed(t, b.lockrun), line, gigabyte, options...).peak()
		little := newPrinter(t, installed(t, b.lockrun), line, gigabyte/10, options...).peak()
		return cells(megabytes(much), megabytes(little), atMost(much, little, 1.2))
	})
}

// printer is a job that prints a stream of NUL bytes, and then saves the /proc status file of its
// parent, lockrun.
type printer struct {
	t   tb
	dir string
	run sampler
}

// newPrinter returns a printer of size bytes. line is a bash command that runs lockrun as "$@", and
// can use the temporary directory in $0.
func newPrinter(t tb, program, line string, size int, options ...string) printer {
	dir := tempDir(t)
	job := fmt.Sprintf(`head -c %d /dev/zero && cat /proc/$PPID/status >"$0/status"`, size)
	options = append([]string{"--keep-output", "16KB"}, options...)
	wrapped := lockrunOn(t, program, storeURL(t, "SQLite"), options...).around("/bin/sh", "-c", job, dir)

	return printer{t: t, dir: dir, run: timed(t, wrapper{"bash", "-c", line, dir}.around(wrapped...), 1, 0)}
}

func (p printer) print() time.Duration {
	defer os.Remove(p.dir + "/out") // avoid writeback during the next sample

	return p.run()
}

// peak runs the job, and returns lockrun's peak RSS in megabytes.
func (p printer) peak() float64 {
	p.print()

	status, err := os.ReadFile(p.dir + "/status")
	must(p.t, err)

	var kilobytes float64
	_, value, _ := strings.Cut(string(status), "\nVmHWM:")
	_, err = fmt.Sscan(value, &kilobytes)
	must(p.t, err)
	return kilobytes / 1024
}
