package schedule

import (
	"fmt"
	"strconv"
	"strings"
	"time"
)

// days is the set of days that the day-of-month and day-of-week fields select.
type days struct {
	ofMonth    set
	beforeLast set  // L and L-N: N days before the last day of the month
	nearest    set  // NW: the working day (Monday to Friday) nearest to day N
	lastWork   bool // LW: the last working day of the month

	ofWeek set
	nth    [5]set // D#N: the Nth weekday D of the month, at index N-1
	last   set    // DL: the last weekday D of the month

	either bool // a match in either field suffices
}

// everyDay is the result of "*" in both day fields.
var everyDay = days{ofMonth: 1<<32 - 2, ofWeek: 1<<7 - 1}

func (d *days) match(wall time.Time) bool {
	n, weekday := wall.Day(), int(wall.Weekday())
	length := time.Date(wall.Year(), wall.Month()+1, 0, 0, 0, 0, 0, time.UTC).Day()

	near := nearestTo(wall.Weekday(), n, length)
	byMonth := d.ofMonth.has(n) || d.beforeLast.has(length-n) || d.nearest&near != 0 || d.lastWork && near.has(length)
	byWeek := d.ofWeek.has(weekday) || d.nth[(n-1)/7].has(weekday) || d.last.has(weekday) && n+7 > length

	return byMonth && byWeek || d.either && (byMonth || byWeek)
}

// nearestTo returns the days whose nearest working day in the same month is day n. weekday is the
// weekday of n, and length is the number of days in the month.
func nearestTo(weekday time.Weekday, n, length int) set {
	switch {
	case weekday == time.Saturday || weekday == time.Sunday:
		return 0
	case weekday == time.Monday && n == 3:
		return span(1, n, 1)
	case weekday == time.Monday:
		return span(n-1, n, 1)
	case weekday == time.Friday && n+2 >= length:
		return span(n, length, 1)
	case weekday == time.Friday:
		return span(n, n+1, 1)
	}
	return 1 << n
}

// addOfMonth adds one comma-separated entry of the day-of-month field.
func (d *days) addOfMonth(entry string) error {
	switch upper := strings.ToUpper(entry); {
	case upper == "L":
		d.beforeLast |= 1
		return nil

	case upper == "LW":
		d.lastWork = true
		return nil

	case strings.HasPrefix(upper, "L-"):
		n, err := field{min: 1, max: 30}.value(upper[2:])
		d.beforeLast |= 1 << n
		return err

	case strings.HasSuffix(upper, "W"):
		n, err := monthDays.value(upper[:len(upper)-1])
		d.nearest |= 1 << n
		return err
	}
	return monthDays.into(&d.ofMonth)(entry)
}

// addOfWeek adds one comma-separated entry of the day-of-week field. Both 0 and 7 mean Sunday.
func (d *days) addOfWeek(entry string) error {
	if name, turn, found := strings.Cut(entry, "#"); found {
		nth, _ := strconv.Atoi(turn)
		if nth < 1 || nth > len(d.nth) {
			return advice{fmt.Errorf("%.60q needs a number from 1 to 5 after the #, as in FRI#2", entry)}
		}

		n, err := weekDays.value(name)
		d.nth[nth-1] |= 1 << (n % 7)
		return err
	}

	if name, found := strings.CutSuffix(strings.ToUpper(entry), "L"); found {
		n, err := weekDays.value(name)
		if err != nil {
			return advice{fmt.Errorf("%.60q does not name a day; put a weekday before the L, as in FRIL for the last Friday of the month", entry)}
		}

		d.last |= 1 << (n % 7)
		return nil
	}

	found, err := weekDays.values(entry)
	d.ofWeek |= (found | found>>7) & everyDay.ofWeek
	return err
}
