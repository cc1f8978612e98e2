package main

import (
	"fmt"
	"path/filepath"
	"time"

	"github.com/lockrun/lockrun/compat/releases"
)

// skipped is lockrun's exit code if the key is held.
const skipped = 75

// measureStart compares lockrun with the baseline, each on a store of its own.
func measureStart(b *bench) {
	b.header("case", "lockrun", b.baselineName(), "ratio")

	compare := func(name, store string, samples int, scenario func(tb, wrapper) sampler) {
		b.row(name+", "+store, func(t tb) string {
			ours := scenario(t, lockrunOn(t, b.lockrun, storeURL(t, store)))
			theirs := scenario(t, lockrunOn(t, b.baseline(t), storeURL(t, store)))

			return duel(samples, ours, theirs)
		})
	}

	compare("run", "SQLite", b.runs, wholeRun)
	compare("run", "Redis", b.runs, wholeRun)
	compare("skip", "SQLite", b.runs, skip)
	compare(fmt.Sprint(b.burst, " contenders"), "SQLite", b.rounds, b.contenders)

	b.row("`lockrun version`", func(t tb) string {
		version := func(program string) sampler { return timed(t, []string{program, "version"}, 1, 0) }
		return duel(b.runs, version(b.lockrun), version(b.baseline(t)))
	})
}

// yardstick stays the same release, so that small losses cannot add up from one release to the next.
var yardstick = releases.Release{Commit: "388f6f7"}

func (b *bench) baselineName() string {
	if b.against != "" {
		return b.against
	}
	return "release " + yardstick.Commit
}

// baseline returns the build to compare with. It is a fresh copy, like the one that make bench measures.
func (b *bench) baseline(t tb) string {
	program := b.against
	if program == "" {
		var err error
		program, err = yardstick.Binary()
		must(t, err)
	}

	installed := filepath.Join(tempDir(t), "lockrun")
	output(t, "install", program, installed)

	return installed
}

func wholeRun(t tb, wrap wrapper) sampler {
	return timed(t, wrap.around("/bin/true"), 1, 0)
}

func skip(t tb, wrap wrapper) sampler {
	hold(t, wrap)
	return timed(t, wrap.around("/bin/true"), 1, skipped)
}

// contenders starts many processes for one free key, and waits until all but the winner have been refused.
func (b *bench) contenders(t tb, wrap wrapper) sampler {
	h := newHolder(t, wrap)

	return func() time.Duration {
		began := time.Now()
		h.start(b.burst)
		h.wait(b.burst-1, skipped)
		took := time.Since(began)

		h.finish()
		h.wait(1, 0)

		return took
	}
}
