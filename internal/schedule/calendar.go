package schedule

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"
)

// calendarWords are the shorthands of systemd's OnCalendar that have no equivalent cron nickname.
// "weekly" means Monday, whereas @weekly means Sunday.
var calendarWords = map[string]string{
	"minutely": "* * * * *", "weekly": "0 0 * * mon", "quarterly": "0 0 1 */3 *",
	"semiannually": "0 0 1 1,7 *", "semi-annually": "0 0 1 1,7 *",
}

// fromCalendar translates a systemd OnCalendar expression, such as "daily" or "Mon..Fri *-*-*
// 04:00:00", to cron syntax. It returns "" if text is not such an expression, or if it specifies a
// year.
func fromCalendar(text string) string {
	word := strings.ToLower(text)
	if same := calendarWords[word]; same != "" {
		return same
	}
	if nicknames["@"+word] != "" {
		return "@" + word
	}

	// The days of the week, the date and the time are each optional.
	const part = `([\d*,./]+)`
	form := regexp.MustCompile(`^(?:([A-Za-z][A-Za-z,.-]*?),? )?(?:(?:\*-)?` + part + `([-~])` + part + ` )?` +
		`(?:` + part + `:` + part + `(?::` + part + `)? )?$`)
	m := form.FindStringSubmatch(text + " ")
	if m == nil {
		return ""
	}

	weekday, month, date := cmp.Or(m[1], "*"), cmp.Or(m[2], "*"), cmp.Or(m[4], "*")
	hour, minute, second := cmp.Or(m[5], "0"), cmp.Or(m[6], "0"), cmp.Or(m[7], "0")
	if m[3] == "~" {
		date = fromMonthsEnd(date)
	}

	// systemd requires both day fields to match, which only the six-field syntax does. Use five
	// fields if that makes no difference and the second is 0.
	words := []string{second, minute, hour, date, month, weekday}
	oneDayField := date == "*" || weekday == "*"
	if strings.Trim(second, "0") == "" && oneDayField {
		words = words[1:]
	}

	expr := strings.ReplaceAll(strings.Join(words, " "), "..", "-")
	return regexp.MustCompile(`\b0(\d)`).ReplaceAllString(expr, "$1")
}

// fromMonthsEnd translates the list of days after a "~", where 1 is the last day of the month. A
// step without a range continues to the end of the month, so 7/1 is the last seven days. An invalid
// list yields a field that fails to parse.
func fromMonthsEnd(list string) string {
	var days []string

	for entry := range strings.SplitSeq(list, ",") {
		var first, last, step int
		switch {
		case scans(entry, "%d..%d", &first, &last):
			step = 1
		case scans(entry, "%d/%d", &last, &step) && step > 0:
			first = 1
		case scans(entry, "%d", &first):
			last, step = first, 1
		default:
			return "invalid"
		}

		for n := min(last, monthDays.max+1); n >= first; n -= step {
			days = append(days, strings.TrimSuffix(fmt.Sprintf("L-%d", n-1), "-0"))
		}
	}

	return cmp.Or(strings.Join(days, ","), "invalid")
}

// scans reports whether all of text matches format, and stores the parsed values.
func scans(text, format string, values ...any) bool {
	_, err := fmt.Sscanf(text+"\n", format+"\n", values...)
	return err == nil
}
