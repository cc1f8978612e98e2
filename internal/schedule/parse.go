package schedule

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// ErrNever means that a valid expression has no tick, like February 30.
var ErrNever = errors.New("never matches; check the day and the month")

// advice is an error whose message already suggests a correction.
type advice struct{ error }

var nicknames = map[string]string{
	"@yearly": "0 0 1 1 *", "@annually": "0 0 1 1 *", "@monthly": "0 0 1 * *", "@weekly": "0 0 * * 0",
	"@daily": "0 0 * * *", "@midnight": "0 0 * * *", "@hourly": "0 * * * *",
}

// Parse parses a five-field crontab(5) expression, a six-field Spring expression, or a nickname
// such as @daily. Times are in the host's zone unless expr starts with CRON_TZ=ZONE. Error messages
// are phrased to follow the quoted expression.
func Parse(expr string) (*Schedule, error) { return ParseIn(expr, "") }

// ParseIn is like Parse, but uses zone instead of the host's zone if zone is not empty.
func ParseIn(expr, zone string) (*Schedule, error) {
	prefix, words := split(expr)

	s, err := parseWords(words)
	if err == nil && prefix != "" {
		s.loc, err = parseZone(prefix)
	}
	if err != nil {
		return nil, explain(err, expr)
	}

	switch {
	case s.loc != nil:
	case zone != "":
		s.loc, err = loadZone(zone)
	default:
		s.loc, err = hostZone()
	}
	if err != nil {
		return nil, err
	}

	if now := time.Now(); s.After(now).IsZero() && s.Before(now).IsZero() {
		return nil, ErrNever
	}
	return s, nil
}

// Same reports whether two expressions select the same wall-clock times, regardless of notation and
// time zone.
func Same(exprA, exprB string) bool {
	_, wordsA := split(exprA)
	_, wordsB := split(exprB)

	a, errA := parseWords(wordsA)
	b, errB := parseWords(wordsB)
	if errA != nil || errB != nil {
		return slices.Equal(wordsA, wordsB)
	}
	return a.times == b.times
}

// HasZone reports whether the expression names its own zone.
func HasZone(expr string) bool {
	prefix, _ := split(expr)
	return prefix != ""
}

// split separates CRON_TZ=ZONE from the fields.
func split(expr string) (prefix string, words []string) {
	words = strings.Fields(expr)
	if len(words) > 0 && strings.Contains(words[0], "=") {
		return words[0], words[1:]
	}
	return "", words
}

// parseWords returns a schedule without a zone. It is strict, because a typo would silently give
// runs the wrong run ids.
func parseWords(words []string) (*Schedule, error) {
	switch {
	case len(words) == 5:
		return parseCrontab(words)
	case len(words) == 6:
		return parseSpring(words)
	case len(words) != 1 || words[0][0] != '@':
		return nil, fmt.Errorf("it has %d fields instead of five or six", len(words))
	}

	same, ok := nicknames[strings.ToLower(words[0])]
	if !ok {
		return nil, fmt.Errorf("%.60q is not one of %s", words[0], strings.Join(slices.Sorted(maps.Keys(nicknames)), ", "))
	}
	return parseCrontab(strings.Fields(same))
}

// parseCrontab parses five fields. If neither day field starts with a wildcard, a match in either
// one suffices.
func parseCrontab(words []string) (*Schedule, error) {
	s, err := parseFields(append([]string{"0"}, words...))
	if err != nil {
		return nil, err
	}

	d := &s.days
	d.either = !star(words[2]) && !star(words[4])
	if d.either && (d.ofMonth == everyDay.ofMonth || d.ofWeek == everyDay.ofWeek) {
		*d = everyDay // normalise, so that Same can compare with ==
	}
	return s, nil
}

// parseSpring parses six fields with Spring's rules: both day fields must match, "*/N" in the
// day-of-week field starts on Monday, and SUN-SUN is the whole week.
func parseSpring(words []string) (*Schedule, error) {
	if strings.Contains(words[0]+words[1]+words[2]+words[4], "?") {
		return nil, errors.New("in a six-field expression, the first field is seconds, and ? is allowed only in the day fields")
	}

	words = slices.Clone(words)
	words[5] = strings.NewReplacer("*/", "1-7/", "7-7", "0-7", "SUN-SUN", "0-7").Replace(strings.ToUpper(words[5]))
	return parseFields(words)
}

func parseFields(words []string) (*Schedule, error) {
	s := &Schedule{fixed: !star(words[1]) && !star(words[2])}
	fields := []struct {
		name string
		add  func(entry string) error
	}{
		{name: "second", add: sixty.into(&s.second)},
		{name: "minute", add: sixty.into(&s.minute)},
		{name: "hour", add: hours.into(&s.hour)},
		{name: "day of the month", add: s.days.addOfMonth},
		{name: "month", add: months.into(&s.month)},
		{name: "day of the week", add: s.days.addOfWeek},
	}

	for i, f := range fields {
		for entry := range strings.SplitSeq(words[i], ",") {
			if err := f.add(entry); err != nil {
				return nil, fmt.Errorf("%s: %w", f.name, err)
			}
		}
	}
	return s, nil
}

func star(word string) bool { return word[0] == '*' || word[0] == '?' }
