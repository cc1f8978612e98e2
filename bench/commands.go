package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/lockrun/lockrun/internal/testkit/compat/releases"
)

// subcommand is a command line to time. In its lines, KEY stands for a key that is new in each
// sample, and TOKEN for the output of before.
type subcommand struct {
	line          string
	before, after string // not timed
	code          int
	allKeys       bool // the command reads every key, so it is timed only once on the large store
}

const (
	runLine     = "run --key KEY --live-output -- echo hello"
	acquireLine = "acquire --key KEY --ttl 1h"
)

// The reports come first, because the other commands add keys.
var subcommands = []subcommand{
	{line: "status", allKeys: true},
	{line: "check", code: 1, allKeys: true},
	{line: "metrics", allKeys: true},
	{line: "hosts", allKeys: true},
	{line: "history", allKeys: true},
	{line: "history --json", allKeys: true},
	{line: "prune", allKeys: true},
	{line: "pause --all", after: "resume --all", allKeys: true},
	{line: "resume --all", before: "pause --all", allKeys: true},
	{line: "init"},
	{line: "doctor"},
	{line: "migrate"},
	{line: "run --key KEY -- true"},
	{line: "logs KEY --latest", before: runLine},
	{line: acquireLine},
	{line: "renew --key KEY --token TOKEN", before: acquireLine},
	{line: "release --key KEY --token TOKEN", before: acquireLine},
	{line: "unlock KEY --token TOKEN", before: acquireLine},
	{line: "stop KEY", before: runLine, code: 1},
	{line: "done KEY --run-id 1", before: runLine},
	{line: "pause KEY", before: runLine},
	{line: "resume KEY", before: "pause KEY"},
	{line: "forget KEY", before: runLine},
}

// subject is one release with a store of its own.
type subject struct {
	program, source, store string
	keys                   int
}

// compareCommands times each interface of the current build and of the latest release, on a small
// and a large store.
func compareCommands(b *bench) {
	counts := []int{10, b.jobs}
	against := "ratio to " + releases.Latest().Version
	b.header("on SQLite", fmt.Sprint(counts[0], " keys"), against, fmt.Sprint(counts[1], " keys"), against)

	failure := b.try("commands", func(t tb) string {
		latest, err := releases.Latest().Built()
		must(t, err)

		jobs := scheduledJobs{schedule: "17 6-18/4 * * 1-5", zone: "UTC"}.documents(t)
		var pairs [][2]subject
		for _, keys := range counts {
			pairs = append(pairs, [2]subject{
				{b.lockrun, ".", b.copiedStore(t, "SQLite", jobs, keys), keys},
				{latest.Program, latest.Source, b.copiedStore(t, "SQLite", jobs, keys), keys},
			})
		}

		row := func(name string, allKeys bool, prepare func(subject, tb) sampler) {
			b.row(name, func(t tb) string {
				var figures []string
				for i, pair := range pairs {
					samples := b.pairs
					if allKeys && i > 0 {
						samples = 1
					}

					// Install both programs again, because Linux evicts their pages during slow rows.
					pair[0].program, pair[1].program = installed(t, pair[0].program), installed(t, pair[1].program)

					m := interleave(samples, prepare(pair[0], t), prepare(pair[1], t))
					figures = append(figures, show(m[0]), ratio(m[0], m[1]))
				}
				return cells(figures...)
			})
		}

		row("`serve`, until the page has loaded", true, subject.firstPage)
		row("`crontab`, with a line for each key", true, subject.conversion)
		for _, c := range subcommands {
			row("`"+c.line+"`", c.allKeys, c.sampler)
		}
		row("`retry`, with a line for each key", true, subject.retry)
		row("200 runs of package `lock`", false, subject.library)
		return ""
	})
	if failure != "" {
		b.print(failure)
	}
}

func newKey() string { return fmt.Sprint("order-", keyCounter.Add(1)) }

func (c subcommand) sampler(s subject, t tb) sampler {
	return func() time.Duration {
		key, token := newKey(), ""
		argv := func(line string) []string {
			words := strings.Fields(strings.NewReplacer("KEY", key, "TOKEN", token).Replace(line))
			return append([]string{s.program, words[0], "-b", s.store}, words[1:]...)
		}

		if c.before != "" {
			token = strings.TrimSpace(output(t, argv(c.before)...))
		}
		took := timed(t, argv(c.line), 1, c.code)()
		if c.after != "" {
			output(t, argv(c.after)...)
		}
		return took
	}
}

// firstPage times serve from its start until it has sent the overview.
func (s subject) firstPage(t tb) sampler {
	return func() time.Duration {
		began := time.Now()
		server := servePage(t, s.program, s.store)
		defer server.stop()

		for time.Since(began) < commandTimeout {
			if strings.Contains(server.get(t, ""), key+"1") {
				return time.Since(began)
			}
		}
		t.Fatalf("the page does not list the jobs")
		return 0
	}
}

func (s subject) conversion(t tb) sampler {
	var lines strings.Builder
	for n := range s.keys {
		fmt.Fprintf(&lines, "%d %d * * * cd /srv/app%d && ./manage.py task%d >>/var/log/task%[4]d.log 2>&1\n", n%60, n%24, n%7, n)
	}
	file := filepath.Join(tempDir(t), "jobs.cron")
	must(t, os.WriteFile(file, []byte(lines.String()), 0o600))

	return timed(t, []string{s.program, "crontab", "-b", s.store, file}, 1, 0)
}

// retry gets its crontab from a fake crontab command, and runs in a mount namespace that hides the
// host's system crontabs.
func (s subject) retry(t tb) sampler {
	const isolate = `[ ! -d /etc/cron.d ] || mount -t tmpfs none /etc/cron.d
		[ ! -f /etc/crontab ] || mount --bind /dev/null /etc/crontab
		PATH=$0:$PATH exec "$@"`

	dir := tempDir(t)
	var lines strings.Builder
	fmt.Fprintf(&lines, "HOME=%s\n", dir)
	for n := range s.keys {
		fmt.Fprintf(&lines, "%d %d * * * %s -b %s --key task-%d -- true\n", n%60, n%24, s.program, s.store, n)
	}
	must(t, os.WriteFile(filepath.Join(dir, "lines"), []byte(lines.String()), 0o600))
	must(t, os.WriteFile(filepath.Join(dir, "crontab"), []byte("#!/bin/sh\nexec cat "+dir+"/lines\n"), 0o700))

	return timed(t, []string{"unshare", "--map-root-user", "--mount", "sh", "-ec", isolate, dir, s.program, "retry", "-b", s.store, "task-7"}, 1, 0)
}

func (s subject) library(t tb) sampler {
	source, err := filepath.Abs("bench/testdata/locker/main.go")
	must(t, err)
	locker := filepath.Join(tempDir(t), "locker")
	output(t, "go", "build", "-C", s.source, "-o", locker, source)

	return func() time.Duration { return timed(t, []string{locker, s.store, newKey()}, 1, 0)() }
}
