package web

import (
	"cmp"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/report/terminal"
	"github.com/lockrun/lockrun/internal/schedule"
)

// nameOf returns what people call the job of a record.
func nameOf(r *backends.Record) string { return name(r.Key, r.About) }

// name returns a job's key, or its description if the key is a hash.
func name(key, about string) string {
	if !terminal.KnownByAbout(key, about) {
		return key
	}

	what, _ := cutFolder(about)
	return what
}

// aside returns the rest of the key and the description.
func aside(key, about string) string {
	if about == key {
		return ""
	}
	if !terminal.KnownByAbout(key, about) {
		return about
	}

	_, where := cutFolder(about)
	return key + where
}

// cutFolder splits the description of a converted job before its folder, which would make each name two lines long.
func cutFolder(about string) (what, where string) {
	if i := strings.LastIndex(about, " in /"); i > 0 {
		return about[:i], about[i:]
	}
	return about, ""
}

// Name returns what people call the job.
func (j *Job) Name() string { return name(j.Key, j.About) }

// shownSchedule is a schedule as the page shows it.
type shownSchedule struct {
	Times string
	Zone  string // "" if it is the page's own
}

// showSchedule takes the zone out of an expression. now is in the page's zone.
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

// sameClocks reports whether a zone shows the same time as that of now, in summer and in winter.
func sameClocks(zone *time.Location, now time.Time) bool {
	for months := 0; months < 12; months += 3 {
		t := now.AddDate(0, months, 0)
		if t.In(zone).Format("-0700") != t.Format("-0700") {
			return false
		}
	}
	return true
}
