package web

import (
	"cmp"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/report/terminal"
	"github.com/lockrun/lockrun/internal/schedule"
)

// nameOf returns the display name of a record's job.
func nameOf(r *backends.Record) string { return name(r.Key, r.About) }

// name returns a job's key, or its description if the key is a hash.
func name(key, about string) string {
	if !terminal.KnownByAbout(key, about) {
		return key
	}

	what, _ := cutDirectory(about)
	return what
}

// aside returns the line below a job's name: the parts of the key and the description that the name
// omits.
func aside(key, about string) string {
	if about == key {
		return ""
	}
	if !terminal.KnownByAbout(key, about) {
		return about
	}

	_, where := cutDirectory(about)
	return key + where
}

// cutDirectory splits the " in /DIRECTORY" suffix off the description of a job converted from a
// crontab. With the suffix, every name would take two lines.
func cutDirectory(about string) (what, where string) {
	if i := strings.LastIndex(about, " in /"); i > 0 {
		return about[:i], about[i:]
	}
	return about, ""
}

// Name returns the job's display name.
func (j *Job) Name() string { return name(j.Key, j.About) }

// shownSchedule is a schedule as the page shows it.
type shownSchedule struct {
	Times string
	Zone  string // "" if equivalent to the page's time zone
}

// showSchedule splits a cron expression into its times and its time zone. now must be in the page's
// time zone.
func showSchedule(expr, zone string, now time.Time) shownSchedule {
	shown := shownSchedule{Times: expr, Zone: zone}
	if schedule.HasZone(expr) {
		shown.Times = strings.Join(strings.Fields(expr)[1:], " ")
	}

	s := schedule.Recorded(expr, zone)
	if s == nil {
		return shown
	}

	shown.Zone = cmp.Or(zone, s.Zone())
	if sameClocks(s.After(now).Location(), now) {
		shown.Zone = ""
	}
	return shown
}

// sameClocks reports whether zone has the same UTC offset as the location of now, in both summer
// and winter.
func sameClocks(zone *time.Location, now time.Time) bool {
	for months := 0; months < 12; months += 3 {
		t := now.AddDate(0, months, 0)
		if t.In(zone).Format("-0700") != t.Format("-0700") {
			return false
		}
	}
	return true
}
