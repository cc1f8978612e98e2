package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/testkit/compat/releases"
)

// applyAllowance is how much longer than the previous release an --apply of many jobs may take.
const applyAllowance = 5 * time.Second

// compareApply measures what it costs to make a store expect the jobs of a large crontab.
func compareApply(b *bench) {
	jobs := b.jobs / 5
	b.header(fmt.Sprintf("`crontab --apply` of %d jobs, %s", jobs, networkLabel(20*time.Millisecond)),
		"time", "release "+releases.Latest().Version, "difference", "goal")

	for _, store := range []string{"Redis", "PostgreSQL", "MariaDB", "etcd"} {
		b.row(store+", new jobs", func(t tb) string {
			apply := func(program string) *cronHost {
				return newCronHost(t, program, storeWithLatency(t, store, 20*time.Millisecond), jobs)
			}
			ours, theirs := apply(installed(t, b.lockrun)), apply(programOf(t, releases.Latest()))

			row := func(hour int) string {
				a, b := ours.apply(hour), theirs.apply(hour)
				verdict := map[bool]string{true: "met", false: "**missed**"}[a-b <= applyAllowance]
				return cells(show(a), show(b), fmt.Sprintf("%+.1f s", (a-b).Seconds()), fmt.Sprintf("at most %s: %s", show(applyAllowance), verdict))
			}

			rows := []string{row(2), cells(store+", all moved", row(3))}
			before := ours.versions()
			rows = append(rows, cells(store+", repeated", row(3)))
			if after := ours.versions(); after != before || strings.Count(after, " ") != jobs {
				t.Fatalf("the store lacks jobs, or a repeated --apply has written to it")
			}
			return strings.Join(rows, "\n")
		})
	}
}

// compareCheckOfExpected measures check on a store in which every job has both a history and an
// move. Each release writes its own store, because it is slower with fields that it does not know.
func compareCheckOfExpected(b *bench) {
	jobs := scheduledJobs{keys: b.jobs / 5, schedule: "0 2 * * *", zone: "UTC"}
	b.header(fmt.Sprintf("CPU time of `check`, %d jobs on Redis", jobs.keys), "ratio to release "+releases.Latest().Version, "goal")

	for _, name := range []string{"no job is expected", "every job has moved"} {
		b.row(name, func(t tb) string {
			documents := jobs.documents(t)
			check := func(program string) sampler {
				url := b.copiedStore(t, "Redis", documents, jobs.keys)
				if name == "every job has moved" {
					host := newCronHost(t, program, url, jobs.keys)
					host.apply(2)
					host.apply(3)
				}
				return reportCPU(t, program, "check", url)
			}
			return ratioCells(b.pairs, check(installed(t, b.lockrun)), check(programOf(t, releases.Latest())), regressionLimit)
		})
	}
}

// cronHost is a directory with a fake crontab program.
type cronHost struct {
	t                 tb
	program, url, dir string
	jobs              int
}

func newCronHost(t tb, program, url string, jobs int) *cronHost {
	h := &cronHost{t: t, program: program, url: url, dir: tempDir(t), jobs: jobs}
	output(t, program, "init", "--backend", url)

	const fakeCrontab = "#!/bin/sh\nif [ $1 = -l ]; then cat installed; else cat >installed; fi\n"
	must(t, os.WriteFile(filepath.Join(h.dir, "crontab"), []byte(fakeCrontab), 0o755))
	must(t, os.WriteFile(filepath.Join(h.dir, "installed"), nil, 0o644))
	return h
}

// apply installs daily jobs that start at hour, and returns how long that took.
func (h *cronHost) apply(hour int) time.Duration {
	var source, stderr strings.Builder
	fmt.Fprintf(&source, "# lockrun: defaults -b %s --ttl 10m --timeout 1h --standby 2h\n", h.url)
	for i := range h.jobs {
		fmt.Fprintf(&source, "0 %d * * * ./job-%d # lockrun: --key %s%[2]d\n", hour, i+1, key)
	}

	cmd := exec.Command(h.program, "crontab", "--apply", "-")
	cmd.Dir, cmd.Stdin, cmd.Stderr = h.dir, strings.NewReader(source.String()), &stderr
	cmd.Env = []string{"PATH=" + h.dir + ":/usr/bin:/bin", "HOME=" + h.dir}

	began := time.Now()
	if err := cmd.Run(); err != nil || strings.Contains(stderr.String(), "cannot") {
		h.t.Fatalf("%s crontab --apply: %v: %.500s", h.program, err, &stderr)
	}
	return time.Since(began)
}

// versions returns the versions of the jobs' documents, each followed by a space.
func (h *cronHost) versions() (all string) {
	store := openStore(h.t, h.url)
	defer store.Close()

	for first := 1; first <= h.jobs; first += 100 {
		var names []string
		for i := first; i < first+100 && i <= h.jobs; i++ {
			names = append(names, fmt.Sprint("k/", key, i))
		}

		items, _, err := store.Load(context.Background(), names...)
		must(h.t, err)
		all += versionsOf(items)
	}
	return all
}

func versionsOf(items []backends.Item) (text string) {
	for _, it := range items {
		if it.Version != "" {
			text += it.Version + " "
		}
	}
	return text
}
