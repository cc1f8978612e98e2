package state

import (
	"math/rand/v2"
	"testing"
	"time"
)

func TestRangesKeepEachTick(t *testing.T) {
	for _, unit := range []time.Duration{7 * time.Second, time.Minute, 90 * time.Minute} {
		random := rand.New(rand.NewPCG(uint64(unit), 0))
		text, want := "", map[time.Time]RunState{}

		for range 100 {
			tick := clock(time.Duration(random.Int64N(int64(day/unit))) * unit).Now
			runState := want[tick]
			runState.Attempts++
			if random.IntN(2) == 0 {
				runState.Done = tick
			}
			want[tick] = runState

			ranges := parseDay(text)
			ranges.add(tick, runState)
			text = ranges.encode()
		}

		ranges := parseDay(text)
		for since := time.Duration(0); since < day; since += time.Second {
			tick := clock(since).Now
			if got, _ := ranges.runState(tick); got.Attempts != want[tick].Attempts || got.Done != want[tick].Done {
				t.Fatalf("%v is %+v in %s", tick, got, text)
			}
		}
	}
}

// A tick that is added as done must read back as done, however corrupt the stored line was.
func FuzzTickRanges(f *testing.F) {
	f.Add("1772409540000000 1772409540 60 600Bb2.837B", uint16(61))
	f.Add("1 1 86400 99999999999999999999z", uint16(0))
	f.Add("1 1 -60 B", uint16(7))

	f.Fuzz(func(t *testing.T, text string, second uint16) {
		tick := clock(time.Duration(second) * time.Second).Now
		ranges := parseDay(text)
		ranges.add(tick, RunState{Attempts: 1, At: tick, Done: tick})

		again := parseDay(ranges.encode())
		if runState, _ := again.runState(tick); runState.Done.IsZero() {
			t.Errorf("%v is not done in %s", tick, ranges.encode())
		}
	})
}
