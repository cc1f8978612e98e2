package schedule

import (
	"fmt"
	"strconv"
	"strings"
)

// set has bit n set if the value n matches.
type set uint64

func (s set) has(n int) bool { return s>>n&1 != 0 }

func span(low, high, step int) (s set) {
	for n := low; n <= high; n += step {
		s |= 1 << n
	}
	return s
}

// field is the range of one field of a cron expression.
type field struct {
	min, max int
	names    string // space-separated names of the values, starting at min
}

var (
	sixty     = field{min: 0, max: 59}
	hours     = field{min: 0, max: 23}
	monthDays = field{min: 1, max: 31}
	weekDays  = field{min: 0, max: 7, names: "sunday monday tuesday wednesday thursday friday saturday"}
	months    = field{
		min: 1, max: 12,
		names: "january february march april may june july august september october november december",
	}
)

// into returns a function that adds an entry's values to s.
func (f field) into(s *set) func(string) error {
	return func(entry string) error {
		found, err := f.values(entry)
		*s |= found
		return err
	}
}

// values parses one entry of a list: *, N or N-M, with an optional /STEP. As in cron, a step larger
// than the range selects only the first value.
func (f field) values(entry string) (set, error) {
	text, every, stepped := strings.Cut(entry, "/")

	low, high, err := f.bounds(text)
	if err != nil {
		return 0, err
	}
	if !stepped {
		return span(low, high, 1), nil
	}

	step, err := strconv.ParseUint(every, 10, 30)
	if err != nil || step == 0 {
		return 0, fmt.Errorf("the step %.60q is not a positive number", every)
	}
	if !strings.Contains(text, "-") {
		high = f.max
	}
	return span(low, high, int(step)), nil
}

// bounds parses *, N or N-M.
func (f field) bounds(text string) (low, high int, err error) {
	if text == "*" || text == "?" {
		return f.min, f.max, nil
	}

	first, last, ranged := strings.Cut(text, "-")
	low, err = f.value(first)
	if err != nil || !ranged {
		return low, low, err
	}

	high, err = f.value(last)
	switch {
	case err != nil || low <= high:
		return low, high, err
	case f == weekDays && high == 0: // Sunday is both 0 and 7
		return low, 7, nil
	case f == weekDays && low == 7:
		return 0, high, nil
	}

	// Reject a reversed range, because some cron implementations wrap around and others never start
	// the job.
	return 0, 0, advice{fmt.Errorf("the range %.60q is reversed; write %d-%d,%d-%d", text, low, f.max, f.min, high)}
}

// value parses a number, or at least three letters of a name.
func (f field) value(s string) (int, error) {
	for i, name := range strings.Fields(f.names) {
		if len(s) >= 3 && strings.HasPrefix(name, strings.ToLower(s)) {
			return f.min + i, nil
		}
	}

	n, err := strconv.ParseUint(s, 10, 8)
	if err != nil || int(n) < f.min || int(n) > f.max {
		return 0, fmt.Errorf("%.60q is not between %d and %d", s, f.min, f.max)
	}
	return int(n), nil
}
