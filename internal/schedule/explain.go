package schedule

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"
)

// explain adds advice to the syntax error err. If expr is in another scheduler's syntax, the advice
// is its translation, including any time zone.
func explain(err error, expr string) error {
	if same := withoutQuotes(expr); same != expr && valid(same) {
		return fmt.Errorf("has quotes inside the value; write '%s'", strings.TrimSpace(same))
	}

	zone, words := split(strings.TrimPrefix(expr, "OnCalendar="))
	if last := len(words) - 1; zone == "" && last > 0 && isZoneName(words[last]) { // systemd puts the zone last
		zone, words = "CRON_TZ="+words[last], words[:last]
	}

	text := strings.Join(words, " ")
	inZone := func(same string) string { return strings.TrimSpace(zone + " " + same) }

	if interval, found := strings.CutPrefix(text, "@every"); found {
		return fmt.Errorf("uses @every, which fires at different times on each host; %s", forInterval(interval))
	}
	if text == "@reboot" {
		return errors.New("has no scheduled times; omit the schedule for a job that starts at boot")
	}
	if same := fromCalendar(text); valid(same) {
		return fmt.Errorf("is in the syntax of systemd's OnCalendar; write '%s'", inZone(same))
	}
	if same := withoutYear(text); valid(same) {
		return fmt.Errorf("ends with a year, as in Quartz or EventBridge; write '%s'", inZone(same))
	}

	// The expression was probably unquoted, and split by the shell.
	if len(strings.Fields(expr)) == 1 && !strings.HasPrefix(text, "@") {
		return errors.New("is not a cron expression: it is a single word; put the whole expression in quotes, like '0 1 * * *'")
	}
	if errors.As(err, new(advice)) {
		return fmt.Errorf("is not a cron expression: %w", err)
	}
	return fmt.Errorf("is not a cron expression: %w; use an expression like '0 1 * * *' or @daily", err)
}

func withoutQuotes(expr string) string {
	return strings.NewReplacer(`"`, "", "'", "", "“", "", "”", "", "‘", "", "’", "").Replace(expr)
}

func valid(expr string) bool {
	prefix, words := split(expr)

	_, err := parseWords(words)
	if err == nil && prefix != "" {
		_, err = parseZone(prefix)
	}
	return err == nil
}

func isZoneName(word string) bool {
	_, err := time.LoadLocation(word)
	return err == nil
}

// forInterval suggests a replacement for "@every" with the interval in text.
func forInterval(text string) string {
	d, _ := time.ParseDuration(strings.TrimSpace(text))
	divides := func(whole, unit time.Duration) bool { return d > 0 && d%unit == 0 && whole%d == 0 }

	switch {
	case divides(day, time.Hour):
		return fmt.Sprintf("write '0 */%d * * *' in both lockrun and your scheduler", d/time.Hour)
	case divides(time.Hour, time.Minute):
		return fmt.Sprintf("write '*/%d * * * *' in both lockrun and your scheduler", d/time.Minute)
	}
	return "use a cron expression like '*/10 * * * *', or replace the schedule with --hold-at-least to set a minimum interval between runs"
}

// withoutYear translates a seven-field Quartz or six-field EventBridge expression, or returns "".
// Both formats number Sunday as 1.
func withoutYear(text string) string {
	words := strings.Fields(strings.TrimSuffix(strings.TrimPrefix(text, "cron("), ")"))
	year := len(words) - 1
	if year < 5 || words[year] != "*" || !slices.Contains(words, "?") {
		return ""
	}

	names := strings.Fields(strings.ToUpper(weekDays.names))
	words[year-1] = regexp.MustCompile(`(^|[,-])[1-7]`).ReplaceAllStringFunc(words[year-1], func(s string) string {
		digit := len(s) - 1
		return s[:digit] + names[s[digit]-'1'][:3]
	})
	return strings.Join(words[:year], " ")
}
