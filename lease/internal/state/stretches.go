package state

import (
	"bytes"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/lockrun/lockrun/internal/schedule"
)

// stretch is a range of consecutive ticks with the same status. first and last are inclusive, in
// Unix seconds.
type stretch struct {
	entry       entry
	first, last int64
}

// stretches is a sorted list of non-overlapping ranges of ticks. A range is encoded as a status
// letter, a Unix time and a length in seconds. For example, "m1772409540+600 s1772410200+0" is ten
// minutes of missed ticks followed by one skipped tick.
type stretches []stretch

// MarshalText implements encoding.TextMarshaler.
func (all stretches) MarshalText() (text []byte, _ error) {
	for _, s := range all {
		text = fmt.Appendf(text, "%c%d+%d ", s.entry, s.first, s.last-s.first)
	}
	return bytes.TrimSpace(text), nil
}

// UnmarshalText implements encoding.TextUnmarshaler. It skips invalid ranges.
func (all *stretches) UnmarshalText(text []byte) error {
	const lastTime = 253402300799 // the end of the year 9999

	*all = nil
	previous := int64(-1)
	for word := range strings.FieldsSeq(string(text)) {
		var s stretch
		var length int64
		_, err := fmt.Sscanf(word, "%c%d+%d", &s.entry, &s.first, &length)
		if err == nil && s.first > previous && length >= 0 && length <= lastTime-s.first {
			s.last = s.first + length
			*all, previous = append(*all, s), s.last
		}
	}

	return nil
}

// at returns the status of tick, or absent if no range contains it.
func (all stretches) at(tick int64) entry {
	if i := slices.IndexFunc(all, func(s stretch) bool { return s.first <= tick && tick <= s.last }); i >= 0 {
		return all[i].entry
	}
	return absent
}

// with returns a copy in which every tick in the interval [from, to] has status e.
func (all stretches) with(cron *schedule.Schedule, e entry, from, to int64) (result stretches) {
	after := func(t int64) int64 { return cron.After(time.Unix(t, 0)).Unix() }
	upTo := func(t int64) int64 { return cron.Before(time.Unix(t, 0)).Unix() }

	add := func(s stretch) {
		n := len(result)
		switch {
		case s.entry == absent, s.first > s.last, s.first < 0:
		case n > 0 && result[n-1].entry == s.entry && after(result[n-1].last) == s.first:
			result[n-1].last = s.last
		default:
			result = append(result, s)
		}
	}

	for _, s := range all {
		switch {
		case s.last < from:
			result = append(result, s)
		case s.first < from:
			add(stretch{s.entry, s.first, upTo(from - 1)})
		}
	}

	if e != absent {
		add(stretch{e, after(from - 1), upTo(to)})
	}

	for _, s := range all {
		switch {
		case s.first > to:
			add(s)
		case s.last > to:
			add(stretch{s.entry, after(to), s.last})
		}
	}

	return result
}

// upTo returns a copy of the list that contains only the ticks at or before Unix time t.
func (all stretches) upTo(cron *schedule.Schedule, t int64) stretches {
	return all.with(cron, absent, t+1, math.MaxInt64)
}

// withoutUnstarted returns the list without the ticks in [from, to] for which no run has started.
func (all stretches) withoutUnstarted(cron *schedule.Schedule, from, to int64) stretches {
	result := all
	for _, s := range all {
		if first, last := max(s.first, from), min(s.last, to); first <= last && s.entry == s.entry.unstarted() {
			result = result.with(cron, absent, first, last)
		}
	}
	return result
}
