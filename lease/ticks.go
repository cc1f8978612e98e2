package lease

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/schedule"
)

// Old ticks of a schedule are archived as ranges. A document covers 100 days, and has a line for each:
//
//	2026-03-01 1772409540000000 1772409540 60 600Bb2.837B
//
// After the date come the revision and the time of the line's newest mark, the seconds from one position to the next,
// and the positions from midnight on. A capital letter is a tick that is done, a small one a tick that is not, and a dot
// no tick. B or b stands for one attempt, C for two, and so on. A number repeats what follows it.

const (
	daySeconds = 24 * 60 * 60
	ticksSpan  = 100 * daySeconds
	ticksBytes = 200 << 10 // every store takes a document of this size
	noTick     = '.'
)

// tickOf returns the time that a run id names, if it is written like a tick.
func tickOf(id string) (time.Time, bool) {
	t, err := time.Parse(time.RFC3339, id)
	return t, err == nil && t.Unix() >= 0 && t.UTC().Format(time.RFC3339) == id
}

func ticksName(key string, tick time.Time) string {
	return fmt.Sprintf("t/%s/%05d", escape(key), tick.Unix()/ticksSpan)
}

// tickLines are the lines of such a document, by date and without it.
type tickLines map[string]string

func parseTicks(data []byte) tickLines {
	lines := tickLines{}
	for l := range strings.Lines(string(data)) {
		date, rest, _ := strings.Cut(strings.TrimSpace(l), " ")
		lines[date] = rest
	}
	return lines
}

func (lines tickLines) encode() []byte {
	text := []byte{}
	for _, date := range slices.Sorted(maps.Keys(lines)) {
		text = append(text, date+" "+lines[date]+"\n"...)
	}
	return text
}

// tickDay is one line. Its ticks expire together.
type tickDay struct {
	newest run // only Rev and At
	step   int
	states []byte // one for each step of the day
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

// state returns the position of a tick. It makes the steps finer if the tick lies between two.
func (day *tickDay) state(tick time.Time) *byte {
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

func (day *tickDay) mark(tick time.Time) (mark run, found bool) {
	mark = day.newest

	switch c := *day.state(tick); {
	case 'A' <= c && c <= 'Z':
		mark.Attempts, mark.Done = int(c-'A'), tick
	case 'a' <= c && c <= 'z':
		mark.Attempts = int(c - 'a')
	default:
		return run{}, false
	}
	return mark, true
}

// add merges a mark into the day. Nothing is taken back, so it does not matter in which order hosts archive.
func (day *tickDay) add(tick time.Time, mark run) {
	old, _ := day.mark(tick)
	letter := byte('A')
	if mark.Done.IsZero() && old.Done.IsZero() {
		letter = 'a'
	}
	*day.state(tick) = letter + byte(min(max(mark.Attempts, old.Attempts), 'z'-'a'))

	day.newest.Rev = max(day.newest.Rev, mark.Rev)
	if mark.At.After(day.newest.At) {
		day.newest.At = mark.At.Add(time.Second - 1).Truncate(time.Second)
	}
}

func (day *tickDay) anyDone() bool { return bytes.ContainsFunc(day.states, unicode.IsUpper) }

// latestEnd is how long after its tick a run may end and still be recognised without its schedule.
const latestEnd = 25 * time.Hour

// schedules are those of a key's recent runs.
type schedules []*schedule.Schedule

func (d *document) schedules() (all schedules) {
	type named struct{ expr, zone string }

	used := map[named]bool{}
	for _, mark := range d.Runs {
		used[named{expr: mark.Schedule, zone: mark.Zone}] = true
	}
	for _, text := range d.Log.recent {
		r := parse(text)
		used[named{expr: r.Schedule, zone: r.Zone}] = true
	}

	for s := range used {
		if s.expr == "" {
			continue
		}
		if parsed, err := schedule.ParseIn(s.expr, s.zone); err == nil {
			all = append(all, parsed)
		}
	}
	return all
}

// foldable reports whether a mark may go into the ranges, where older releases do not look.
//
// A mark without a schedule may have lost it to an older release, or be a run id that only looks like a tick. It counts
// as a tick if one of the schedules has it, it ran at that time, and no run would be named after it any more.
func (all schedules) foldable(id string, mark run, at moment) bool {
	tick, isTick := tickOf(id)
	if !isTick || mark.unknown != "" {
		return false
	}
	if mark.Schedule != "" {
		return true
	}

	has := func(s *schedule.Schedule) bool { return s.Before(tick).Equal(tick) }
	current := func(s *schedule.Schedule) bool { return !s.Before(at.early).After(tick) && has(s) }
	return mark.At.Sub(tick) < latestEnd && slices.ContainsFunc(all, has) && !slices.ContainsFunc(all, current)
}

// errTicksFull means that ticks need documents of their own. A schedule of seconds can come to that if many runs fail.
var errTicksFull = errors.New("the ranges of ticks do not fit into their document")

// archiveTicks adds marks to the ranges. Their ids must be ticks.
func (b *backend) archiveTicks(ctx context.Context, d *document, marks map[string]run) error {
	byName := map[string][]time.Time{}
	for id := range marks {
		tick, _ := tickOf(id)
		name := ticksName(d.Key, tick)
		byName[name] = append(byName[name], tick)
	}

	for _, name := range slices.Sorted(maps.Keys(byName)) {
		ticks := byName[name]
		err := b.edit(ctx, name, func(it backends.Item) ([]byte, error) {
			lines := parseTicks(it.Data)
			for _, tick := range ticks {
				date := tick.Format(time.DateOnly)
				day := parseDay(lines[date])
				if d.Forgot.covers(day.newest) {
					day = parseDay("")
				}
				day.add(tick, marks[tick.Format(time.RFC3339)])
				lines[date] = day.encode()
			}

			data := lines.encode()
			if len(data) > ticksBytes || condemned(it) {
				return nil, errTicksFull
			}
			return data, nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// guessTick finds the tick of a mark that an older release archived. Only its hash was kept, but most runs end soon
// after their tick. The marks of the others stay where they are until they expire.
func guessTick(name string, mark run) (id string, found bool) {
	want, _ := hex.DecodeString(path.Base(name))
	tick := mark.At.UTC().Truncate(time.Minute).Add(time.Minute)

	var text []byte
	for range latestEnd / time.Minute {
		text = tick.AppendFormat(text[:0], time.RFC3339)
		if sum := sha256.Sum256(text); bytes.Equal(sum[:], want) {
			return string(text), true
		}
		tick = tick.Add(-time.Minute)
	}
	return "", false
}
