package history_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/memory"
	"github.com/lockrun/lockrun/lease/internal/history"
)

// If more keys run at the same times than the merge keeps open, it must not read a key again for
// each of its records.
func TestSimultaneousKeysAreReadAFewTimes(t *testing.T) {
	history.SetMaxOpen(t, history.KeyBatchSize)

	synctest.Test(t, func(t *testing.T) {
		const keys, runs = 5 * history.KeyBatchSize, 33

		s := memory.New(nil)
		for range runs {
			contested(t, s, "original", 0)
			time.Sleep(time.Minute)
		}
		copyKey(t, s, keys-1)

		records, reads := listHistory(t, s, backends.Query{Outcomes: backends.Runs}, nil)
		if len(records) != keys*runs || reads > keys*runs/3 {
			t.Errorf("%d records took %d reads", len(records), reads)
		}
	})
}

// A cursor can be reopened and closed again while its earlier records still wait in a backlog. If
// new runs have moved its records to pages meanwhile, it must not return them a second time.
func TestBacklogsRepeatNoRecord(t *testing.T) {
	for _, seed := range []uint64{1, 2, 3, 337, 1019} {
		synctest.Test(t, func(t *testing.T) {
			s, random := memory.New(nil), rand.New(rand.NewPCG(seed, 0))
			run := func(key int) {
				contested(t, s, fmt.Sprint("k", key), random.IntN(2))
				time.Sleep(time.Duration(1+random.IntN(60)) * time.Second)
			}
			for range 150 {
				run(random.IntN(1 + random.IntN(6))) // some keys run rarely
			}

			history.SetMaxOpen(t, 100)
			want, _ := listHistory(t, s, backends.Query{}, nil)

			history.SetMaxOpen(t, random.IntN(3))
			listed, moment := 0, 1+random.IntN(100)
			got, _ := listHistory(t, s, backends.Query{}, func() {
				if listed++; listed == moment {
					for i := range 6 * (1 + random.IntN(40)) {
						run(i % 6)
					}
				}
			})

			// A cursor that has not begun may also return the new runs.
			got = slices.DeleteFunc(got, func(summary string) bool { return !slices.Contains(want, summary) })
			if !slices.Equal(got, want) {
				t.Errorf("seed %d: %d records differ from the %d expected", seed, len(got), len(want))
			}
		})
	}
}
