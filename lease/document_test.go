package lease

import (
	"slices"
	"testing"
	"time"
)

// What can be read can be written, and read again.
func FuzzDocument(f *testing.F) {
	f.Add(`{"lockrun":1,"key":"k","token":7,"runs":{"r":{"n":1,"new":[1]}},"log":{"next":2},"new":{}}` + "\n" + `{"token":7}`)
	f.Add(`{"lockrun":1,"key":"k","pause":{"by":"ops"},"slots":[{"slot":1,"new":null}],"log":{"good":{"token":3}}}`)
	f.Add(`{"lockrun":1,"key":"k","pause":null,"slots":[null],"runs":{"":null},"log":{"good":null},"new":1}`)
	f.Add(`{"lockrun":2,"key":[]}`)

	f.Fuzz(func(t *testing.T, text string) {
		d, err := decode("k", []byte(text))
		if err != nil {
			return
		}

		written := d.encode(clock(0))
		again, err := decode("k", written)
		must(t, err)

		same := again.Token == d.Token && len(again.Slots) == len(d.Slots) && len(again.Runs) == len(d.Runs)
		if !same || !slices.Equal(again.Log.recent, d.Log.recent) {
			t.Errorf("it became %s", written)
		}
	})
}

// A tick that was added is done, however damaged its line was.
func FuzzTickRanges(f *testing.F) {
	f.Add("1772409540000000 1772409540 60 600Bb2.837B", uint16(61))
	f.Add("1 1 86400 99999999999999999999z", uint16(0))
	f.Add("1 1 -60 B", uint16(7))

	f.Fuzz(func(t *testing.T, text string, second uint16) {
		tick := clock(time.Duration(second) * time.Second).now
		ranges := parseDay(text)
		ranges.add(tick, run{Attempts: 1, At: tick, Done: tick})

		again := parseDay(ranges.encode())
		if mark, _ := again.mark(tick); mark.Done.IsZero() {
			t.Errorf("%v is not done in %s", tick, ranges.encode())
		}
	})
}
