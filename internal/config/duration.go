package config

import (
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// parseDuration accepts Go's syntax with days, and the spellings of systemd and ISO 8601: 1d12h,
// "1h 30min", PT25M.
func parseDuration(s string) (time.Duration, error) {
	d, err := parseWithDays(s)
	if err == nil {
		return d, nil
	}

	if number, found := strings.CutSuffix(s, "M"); found && number != "" && strings.Trim(number, "0123456789") == "" {
		return 0, fmt.Errorf("could mean minutes or months; use %sm for minutes, or a number of days like 30d", number)
	}
	return parseWithDays(respell(s))
}

// respell converts a duration to the units that parseWithDays accepts, leaving unrecognised text
// unchanged.
func respell(s string) string {
	s = strings.TrimSpace(s)

	if m := regexp.MustCompile(`(?i)^P?(\d+) *(?:w|weeks?)$`).FindStringSubmatch(s); m != nil {
		weeks, _ := strconv.ParseFloat(m[1], 64) // parseWithDays rejects an excessive value
		return fmt.Sprintf("%.0fd", 7*weeks)
	}

	iso := regexp.MustCompile(`(?i)^P(\d+D)?(?:T((?:\d+H)?(?:\d+M)?(?:[\d.]+S)?))?$`)
	if m := iso.FindStringSubmatch(s); m != nil {
		return strings.ToLower(m[1] + m[2])
	}

	unit := regexp.MustCompile(` *((?i:(?:second|sec|minute|min|hour|hr|day)s?)|[smhdSHD]) *`)
	return unit.ReplaceAllStringFunc(s, func(word string) string {
		return strings.ToLower(strings.TrimSpace(word))[:1]
	})
}

// parseWithDays accepts the syntax of time.ParseDuration, optionally preceded by a number of days.
func parseWithDays(s string) (time.Duration, error) {
	if s != "" && s != "0" && strings.Trim(s, "0123456789.") == "" {
		return 0, fmt.Errorf("has no unit; write %ss, or use ms, m, h or d", s)
	}
	text, rest, found := strings.Cut(s, "d")
	if !found {
		text, rest = "0", s
	}
	days, err := strconv.ParseFloat(text, 64)
	sum := time.Duration(0)
	if rest != "" && err == nil {
		sum, err = time.ParseDuration(rest)
	}
	switch {
	case err != nil || s == "":
		return 0, errors.New("is not a duration; use a value such as 90s, 1h30m or 1d12h")
	case !(days <= 3650) || sum > maxDuration-time.Duration(days*24*float64(time.Hour)):
		return 0, errors.New("is longer than ten years (3650d)")
	}
	if sum += time.Duration(days * 24 * float64(time.Hour)); sum < 0 {
		return 0, errors.New("is negative")
	}
	return sum, nil
}

// ParseSince parses either a duration before now or a timestamp, which defaults to the local time
// zone. Both results are zero if s is empty.
func ParseSince(s string) (ago time.Duration, at time.Time, err error) {
	if ago, _ = parseDuration(s); s == "" || ago > 0 {
		return ago, at, nil
	}
	for _, layout := range []string{time.RFC3339, "2006-01-02T15:04:05", "2006-01-02T15:04", "2006-01-02"} {
		if at, err = time.ParseInLocation(layout, strings.Replace(s, " ", "T", 1), time.Local); err == nil {
			return 0, at, nil
		}
	}
	return 0, at, errors.New(`is neither a duration like 12h nor a time like 2026-11-30 or "2026-11-30 06:15"`)
}
