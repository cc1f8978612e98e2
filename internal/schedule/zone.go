package schedule

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"
)

// Zone returns the name of the zone in which the schedule is read. Other hosts can give it to ParseIn and SameZone.
func (s *Schedule) Zone() string { return nameOf(s.loc) }

// HostZone returns the name of the zone in which Parse reads an expression that names none.
func HostZone() (string, error) {
	loc, err := hostZone()
	if err != nil {
		return "", err
	}
	return nameOf(loc), nil
}

// SameZone reports whether the clocks of two zones agree throughout the coming year.
func SameZone(a, b string) bool {
	if a == b {
		return true
	}

	first, errA := loadZone(a)
	second, errB := loadZone(b)
	return errA == nil && errB == nil && sameOffsets(first, second)
}

func sameOffsets(a, b *time.Location) bool {
	now := time.Now()
	for t := now; t.Sub(now) < 366*day; t = t.Add(day) {
		if offset(t.In(a)) != offset(t.In(b)) {
			return false
		}
	}
	return true
}

// parseZone parses CRON_TZ=ZONE.
func parseZone(prefix string) (*time.Location, error) {
	name, zone, _ := strings.Cut(prefix, "=")
	if name != "CRON_TZ" && name != "TZ" || zone == "" {
		return nil, fmt.Errorf("%.60q does not have the form CRON_TZ=ZONE", prefix)
	}

	// UTC+8 is east of Greenwich for Java, and west of it for the C library.
	if regexp.MustCompile(`(?i)^(UTC|GMT)[-+]0*[1-9]`).MatchString(zone) {
		return nil, advice{fmt.Errorf("the sign of the UTC offset in %.60q is ambiguous; use a name like Asia/Shanghai", zone)}
	}
	return loadZone(zone)
}

// loadZone takes a name like Europe/Berlin, or a POSIX rule like CST-8.
func loadZone(zone string) (*time.Location, error) {
	if loc, err := time.LoadLocation(zone); err == nil {
		return loc, nil
	}
	if loc := posixZone(zone); loc != nil {
		return loc, nil
	}
	return nil, advice{fmt.Errorf("the time zone %.60q is unknown; use a name like Europe/Berlin", zone)}
}

// posixZone returns the zone of a POSIX rule, or nil. Go reads such rules only in the footer of a zone file (RFC 8536),
// so this builds a file that has nothing else.
func posixZone(rule string) *time.Location {
	if !regexp.MustCompile(`^([A-Za-z]{3,}|<[-+\w]+>)[-+]?\d`).MatchString(rule) {
		return nil
	}

	block := append([]byte("TZif2"), make([]byte, 31)...)
	block = binary.BigEndian.AppendUint32(block, 1) // one type of local time
	block = binary.BigEndian.AppendUint32(block, 1) // whose name is empty
	block = append(block, make([]byte, 7)...)

	loc, err := time.LoadLocationFromTZData(rule, fmt.Appendf(nil, "%s%[1]s\n%s\n", block, rule))
	if err != nil {
		return nil
	}
	if name, _ := time.Now().In(loc).Zone(); name == "" { // Go has ignored an invalid rule
		return nil
	}
	return loc
}

// hostZone returns the zone of this process. Go silently uses UTC for a TZ that it cannot load, so that this host would
// disagree with its own cron.
func hostZone() (*time.Location, error) {
	tz := strings.TrimPrefix(os.Getenv("TZ"), ":")

	if tz == "" {
		return time.Local, nil
	}

	// time.Local will not do: a library may have loaded it before the embedded zone database was there.
	loc, err := time.LoadLocation(tz)
	if filepath.IsAbs(tz) {
		data, _ := os.ReadFile(tz) // no data is rejected too
		loc, err = time.LoadLocationFromTZData(tz, data)
	}
	if err == nil {
		return loc, nil
	}

	if loc := posixZone(tz); loc != nil {
		return loc, nil
	}
	return nil, fmt.Errorf("needs the host's time zone, but TZ=%.60q is unknown; set TZ to a name like Europe/Berlin", tz)
}

const systemZoneFile = "/etc/localtime"

// nameOf returns a name that means the same on every host.
func nameOf(loc *time.Location) string {
	name := loc.String()
	switch {
	case name == "Local":
		return SystemZone()
	case filepath.IsAbs(name):
		return nameOfFile(name)
	}
	return name
}

// SystemZone returns the zone of a process without a TZ variable, like the cron daemon.
func SystemZone() string { return nameOfFile(systemZoneFile) }

// nameOfFile returns the name of the zone in a zone file. For a copy, which has no name, it returns the POSIX rule.
func nameOfFile(path string) string {
	data, _ := os.ReadFile(path)
	if _, err := time.LoadLocationFromTZData(path, data); err != nil {
		return "UTC" // as the C library does
	}

	lines := strings.Split(strings.TrimSuffix(string(data), "\n"), "\n")
	rule := lines[len(lines)-1]

	target, _ := os.Readlink(path)
	_, name, _ := strings.Cut(cmp.Or(target, path), "zoneinfo/")
	name = strings.TrimPrefix(name, "posix/")

	// Mounting the host's /etc/localtime into a container follows the link, and so replaces the image's file for UTC.
	if name == "" || filepath.Base(name) == "UTC" {
		if rule == "UTC0" || posixZone(rule) == nil {
			return "UTC"
		}
		return rule
	}
	return name
}
