package schedule

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/lockrun/lockrun/internal/ui"
)

// cronField is one of the five fields of a cron expression.
type cronField struct {
	name     string
	min, max int
	names    string // of the values from min on, separated by spaces
}

var cronFields = [...]cronField{
	{"minute", 0, 59, ""}, {"hour", 0, 23, ""}, {"day of the month", 1, 31, ""},
	{"month", 1, 12, "jan feb mar apr may jun jul aug sep oct nov dec"},
	{"day of the week", 0, 7, "sun mon tue wed thu fri sat"},
}

// parseCron accepts the syntax of crontab(5). It is strict, because a typo would silently give runs the wrong names.
func parseCron(fields []string) (s *Schedule, err error) {
	s = &Schedule{loc: time.Local}
	if len(fields) > 0 && strings.Contains(fields[0], "=") {
		if s.loc, err = parseZone(fields[0]); err != nil {
			return nil, err
		}
		fields = fields[1:]
	}
	if len(fields) == 1 && strings.HasPrefix(fields[0], "@") {
		nicknames := map[string]string{
			"@yearly": "0 0 1 1 *", "@annually": "0 0 1 1 *", "@monthly": "0 0 1 * *", "@weekly": "0 0 * * 0",
			"@daily": "0 0 * * *", "@midnight": "0 0 * * *", "@hourly": "0 * * * *",
		}
		same, ok := nicknames[fields[0]]
		if !ok {
			return nil, fmt.Errorf("%s is not one of %s", ui.Quoted(fields[0]), strings.Join(slices.Sorted(maps.Keys(nicknames)), ", "))
		}
		fields = strings.Fields(same)
	}
	if len(fields) != len(cronFields) {
		return nil, fmt.Errorf("it has %d fields instead of five", len(fields))
	}
	for i, set := range []*uint64{&s.minute, &s.hour, &s.dom, &s.month, &s.dow} {
		if *set, err = cronFields[i].values(fields[i]); err != nil {
			return nil, fmt.Errorf("%s: %w", cronFields[i].name, err)
		}
	}
	s.dow |= s.dow >> 7 // Sunday is 0 and 7
	star := func(i int) bool { return fields[i][0] == '*' || fields[i][0] == '?' }
	s.fixed, s.eitherDay = !star(0) && !star(1), !star(2) && !star(4)
	return s, nil
}

// parseZone parses CRON_TZ=ZONE. The time zone database is not linked in: it takes 450 KB and would go out of date.
func parseZone(prefix string) (*time.Location, error) {
	name, zone, _ := strings.Cut(prefix, "=")
	if name != "CRON_TZ" && name != "TZ" || zone == "" {
		return nil, fmt.Errorf("%s is not CRON_TZ=ZONE", ui.Quoted(prefix))
	}
	loc, err := time.LoadLocation(zone)
	if err != nil {
		return nil, fmt.Errorf("the time zone %s is unknown on this host (is tzdata installed?)", ui.Quoted(zone))
	}
	return loc, nil
}

// values parses a list into a bit set. Each entry is *, N or N-M, with an optional /STEP.
func (f cronField) values(list string) (set uint64, err error) {
	for entry := range strings.SplitSeq(list, ",") {
		span, every, stepped := strings.Cut(entry, "/")
		first, last, ranged := strings.Cut(span, "-")
		low, high := f.min, f.max
		if span != "*" && span != "?" {
			if low, err = f.value(first); err == nil && ranged {
				high, err = f.value(last)
			} else if !stepped {
				high = low
			}
		}
		step, _ := strconv.ParseUint(every, 10, 8) // 0 or 255 on error
		switch {
		case err != nil:
			return 0, err
		case low > high:
			return 0, fmt.Errorf("%s runs backwards; write two ranges with a comma", ui.Quoted(span))
		case !stepped:
			step = 1
		case step == 0 || int(step) > max(1, high-low):
			return 0, fmt.Errorf("the step %s is too large, or not a number", ui.Quoted(every))
		}
		for v := low; v <= high; v += int(step) {
			set |= 1 << v
		}
	}
	return set, nil
}

// value parses a number or a name.
func (f cronField) value(s string) (int, error) {
	if i := slices.Index(strings.Fields(f.names), strings.ToLower(s)); i >= 0 {
		return f.min + i, nil
	}
	n, err := strconv.ParseUint(s, 10, 8)
	if err != nil || int(n) < f.min || int(n) > f.max {
		return 0, fmt.Errorf("%s is not between %d and %d", ui.Quoted(s), f.min, f.max)
	}
	return int(n), nil
}
