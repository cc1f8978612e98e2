package state

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Old ticks of a schedule are archived with run-length encoding. Each document covers 100 days,
// with one line per day:
//
//	DATE REVISION TIME STEP TICKS
//	2026-03-01 1772409540000000 1772409540 60 600Bb2.837B
//
// REVISION and TIME are those of the newest RunState. TICKS has one character for every STEP
// seconds since midnight:
//
//	B, C, ...  a tick that is done, after 1, 2, ... attempts
//	b, c, ...  a tick that is not done, after 1, 2, ... attempts
//	.          no tick
//
// A number repeats the next character, so the example has 600 ticks that are done, one that is not,
// two minutes without a tick, and 837 more that are done.
//
// If a tick failed permanently, its day has a second line with failedSuffix after the date, whose
// letters encode RunState.Failed.

const (
	daySeconds = 24 * 60 * 60
	TicksSpan  = 100 * daySeconds
	TicksBytes = 200 << 10 // every store accepts a document of this size
	noTick     = '.'

	failedSuffix = "-failed"
)

// TickLines is a parsed document of archived ticks, which has one line per day in the format
// described above. It maps the date at the start of each line to the remaining fields.
type TickLines map[string]string

// ParseTicks parses a document of archived ticks. Empty data yields an empty map.
func ParseTicks(data []byte) TickLines {
	lines := TickLines{}
	for l := range strings.Lines(string(data)) {
		if date, rest, ok := strings.Cut(strings.TrimSpace(l), " "); ok {
			lines[date] = rest
		}
	}
	return lines
}

// Encode returns the document, with its days in order.
func (lines TickLines) Encode() []byte {
	text := []byte{}
	for _, date := range slices.Sorted(maps.Keys(lines)) {
		text = append(text, date+" "+lines[date]+"\n"...)
	}
	return text
}

// RunState returns the archived state of tick.
func (lines TickLines) RunState(tick time.Time) (runState RunState, found bool) {
	date := tick.Format(time.DateOnly)
	day := parseDay(lines[date])
	runState, found = day.runState(tick)

	if failures, some := lines[date+failedSuffix]; some && found {
		day = parseDay(failures)
		failed, _ := day.runState(tick)
		runState.Failed = failed.Attempts
	}
	return runState, found
}

// Add merges the state of tick into the line for its day.
//
// If the line was written before the key's data was last erased, as recorded in forgot, Add deletes
// the line first. All ticks on a line share one revision, so updating the line would bring the
// erased ticks back.
func (lines TickLines) Add(tick time.Time, runState RunState, forgot Forgetting) {
	date := tick.Format(time.DateOnly)
	for _, name := range []string{date, date + failedSuffix} {
		if forgot.covers(parseDay(lines[name]).newest) {
			delete(lines, name)
		}
	}

	lines.add(date, tick, runState)
	if runState.Done.IsZero() && runState.Failed > 0 {
		runState.Attempts = runState.Failed
		lines.add(date+failedSuffix, tick, runState)
	}
}

func (lines TickLines) add(name string, tick time.Time, runState RunState) {
	day := parseDay(lines[name])
	day.add(tick, runState)
	lines[name] = day.encode()
}

// Erase removes the archived state of tick.
func (lines TickLines) Erase(tick time.Time) {
	date := tick.Format(time.DateOnly)
	for _, name := range []string{date, date + failedSuffix} {
		if text, found := lines[name]; found {
			day := parseDay(text)
			*day.position(tick) = noTick
			lines[name] = day.encode()
		}
	}
}

// Retain deletes archived ticks a whole day at a time. A day is kept if the callback returns true
// for that day's newest RunState.
func (lines TickLines) Retain(retains func(newest RunState) bool) {
	maps.DeleteFunc(lines, func(_, text string) bool { return !retains(parseDay(text).newest) })
}

// AnyStarted reports whether any tick is done or has at least one attempt.
func (lines TickLines) AnyStarted() (found bool) {
	lines.eachStarted(func(time.Time) { found = true })
	return found
}

// eachStarted calls f for each tick that was started, in any order.
func (lines TickLines) eachStarted(f func(tick time.Time)) {
	for date, text := range lines {
		midnight, err := time.Parse(time.DateOnly, date)
		if err != nil { // skip lines whose date ends in failedSuffix
			continue
		}

		day := parseDay(text)
		for i, c := range day.states {
			if c != noTick && c != 'a' {
				f(midnight.Add(time.Duration(i*day.step) * time.Second))
			}
		}
	}
}

// tickDay holds one day of archived ticks, all of which expire together.
type tickDay struct {
	newest RunState // only Rev and At are set
	step   int
	states []byte // one character per step, starting at midnight
}

// parseDay returns an empty day for a line that is missing or damaged.
func parseDay(text string) tickDay {
	var day tickDay
	var seconds int64
	var ranges string
	_, err := fmt.Sscan(text, &day.newest.Rev, &seconds, &day.step, &ranges)
	if err != nil || day.step <= 0 || daySeconds%day.step != 0 {
		return tickDay{step: daySeconds, states: []byte{noTick}}
	}

	day.newest.At = time.Unix(seconds, 0).UTC()
	day.states = bytes.Repeat([]byte{noTick}, daySeconds/day.step)

	next, times := 0, 0
	for _, c := range []byte(ranges) {
		if '0' <= c && c <= '9' {
			times = min(10*times+int(c-'0'), daySeconds)
			continue
		}

		for end := min(next+max(times, 1), len(day.states)); next < end; next++ {
			day.states[next] = c
		}
		times = 0
	}
	return day
}

func (day *tickDay) encode() string {
	text := fmt.Appendf(nil, "%d %d %d ", day.newest.Rev, day.newest.At.Unix(), day.step)

	for left := day.states; len(left) > 0; {
		times := 1
		for times < len(left) && left[times] == left[0] {
			times++
		}

		if times > 1 {
			text = strconv.AppendInt(text, int64(times), 10)
		}
		text = append(text, left[0])
		left = left[times:]
	}
	return string(text)
}

// position returns a pointer to the byte that holds tick's state. day.states has one byte for every
// day.step seconds since midnight UTC. If tick is not a multiple of that step, position first
// rebuilds the slice with a smaller step.
func (day *tickDay) position(tick time.Time) *byte {
	second := int(tick.Unix() % daySeconds)

	step := day.step
	for rest := second; rest > 0; { // the greatest common divisor
		step, rest = rest, step%rest
	}

	if step < day.step {
		finer := bytes.Repeat([]byte{noTick}, daySeconds/step)
		for i, c := range day.states {
			finer[i*day.step/step] = c
		}
		day.step, day.states = step, finer
	}
	return &day.states[second/step]
}

func (day *tickDay) runState(tick time.Time) (runState RunState, found bool) {
	runState = day.newest

	switch c := *day.position(tick); {
	case 'A' <= c && c <= 'Z':
		runState.Attempts, runState.Done = int(c-'A'), tick
	case 'a' <= c && c <= 'z':
		runState.Attempts = int(c - 'a')
	default:
		return RunState{}, false
	}
	return runState, true
}

// add merges runState into the stored state of tick. The higher attempt count wins, and a tick that
// is done stays done, so the order in which hosts add states does not matter.
func (day *tickDay) add(tick time.Time, runState RunState) {
	old, _ := day.runState(tick)
	letter := byte('A')
	if runState.Done.IsZero() && old.Done.IsZero() {
		letter = 'a'
	}
	*day.position(tick) = letter + byte(min(max(runState.Attempts, old.Attempts), 'z'-'a'))

	day.newest.Rev = max(day.newest.Rev, runState.Rev)
	if runState.At.After(day.newest.At) {
		day.newest.At = runState.At.Add(time.Second - 1).Truncate(time.Second)
	}
}
