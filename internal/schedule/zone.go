package schedule

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"
)

// Zone returns the name of the schedule's time zone, in a form that other hosts can pass to ParseIn
// and SameZone.
func (s *Schedule) Zone() string { return nameOf(s.loc) }

// HostZone returns the name of the time zone that Parse uses for an expression without CRON_TZ.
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

	// Recorded caches the zones, which a report compares for every key.
	first, second := Recorded("@daily", cmp.Or(a, "UTC")), Recorded("@daily", cmp.Or(b, "UTC"))
	return first != nil && second != nil && sameOffsets(first.loc, second.loc)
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

// loadZone loads a zone name such as Europe/Berlin, or a POSIX TZ rule such as CST-8.
func loadZone(zone string) (*time.Location, error) {
	if loc, err := time.LoadLocation(zone); err == nil {
		return loc, nil
	}
	if loc := posixZone(zone); loc != nil {
		return loc, nil
	}
	return nil, advice{fmt.Errorf("the time zone %.60q is unknown; use a name like Europe/Berlin", zone)}
}

// posixZone returns the zone for a POSIX TZ rule, or nil if the rule is invalid. Go parses such
// rules only in the footer of a TZif file (RFC 8536), so posixZone builds a minimal file with that
// footer.
func posixZone(rule string) *time.Location {
	if !regexp.MustCompile(`^([A-Za-z]{3,}|<[-+\w]+>)[-+]?\d`).MatchString(rule) {
		return nil
	}

	block := append([]byte("TZif2"), make([]byte, 31)...)
	block = binary.BigEndian.AppendUint32(block, 1) // typecnt: one local time type
	block = binary.BigEndian.AppendUint32(block, 1) // charcnt: its name is empty
	block = append(block, make([]byte, 7)...)

	loc, err := time.LoadLocationFromTZData(rule, fmt.Appendf(nil, "%s%[1]s\n%s\n", block, rule))
	if err != nil {
		return nil
	}
	if name, _ := time.Now().In(loc).Zone(); name == "" { // Go silently ignores an invalid rule
		return nil
	}
	return loc
}

// hostZone returns the time zone of this process. It fails if TZ cannot be loaded, because Go would
// silently use UTC, and lockrun would then disagree with the host's cron.
func hostZone() (*time.Location, error) {
	tz := strings.TrimPrefix(os.Getenv("TZ"), ":")

	if tz == "" {
		return time.Local, nil
	}

	// Do not use time.Local, because a library may have initialised it before the embedded zone
	// database was registered.
	loc, err := time.LoadLocation(tz)
	if filepath.IsAbs(tz) {
		data := readZoneFile(tz)
		if len(data) > maxZoneFile {
			return nil, fmt.Errorf("needs the host's time zone, but the file TZ=%.60q is larger than %d MiB; set TZ to a name like Europe/Berlin", tz, maxZoneFile>>20)
		}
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

const maxZoneFile = 1 << 20 // real zone files have a few kilobytes

// readZoneFile returns up to maxZoneFile+1 bytes of a file. It ignores errors, because the caller
// fails to parse the missing data.
func readZoneFile(path string) []byte {
	file, err := os.Open(path)
	if err != nil {
		return nil
	}
	defer file.Close()

	data, _ := io.ReadAll(io.LimitReader(file, maxZoneFile+1))
	return data
}

const systemZoneFile = "/etc/localtime"

// nameOf returns a name for loc that has the same meaning on every host.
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

// nameOfFile returns the name of the zone in the TZif file at path. If the file is a copy whose
// path does not reveal the name, it returns the file's POSIX rule.
func nameOfFile(path string) string {
	data := readZoneFile(path)
	if _, err := time.LoadLocationFromTZData(path, data); err != nil {
		return "UTC" // as the C library does
	}

	lines := strings.Split(strings.TrimSuffix(string(data), "\n"), "\n")
	rule := lines[len(lines)-1]

	target, _ := os.Readlink(path)
	_, name, _ := strings.Cut(cmp.Or(target, path), "zoneinfo/")
	name = strings.TrimPrefix(name, "posix/")

	// Do not trust the name UTC. Mounting the host's /etc/localtime into a container follows the
	// image's symlink, and so replaces the contents of the image's UTC file.
	if name == "" || filepath.Base(name) == "UTC" {
		if rule == "UTC0" || posixZone(rule) == nil {
			return "UTC"
		}
		return rule
	}
	return name
}
