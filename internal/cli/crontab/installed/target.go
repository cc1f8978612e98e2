package installed

import (
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/lockrun/lockrun/internal/cli/crontab"
)

// This file says what will become of a crontab that is installed as a File.

// folders returns those in which cron reads each file as a system crontab.
func (c Cron) folders() []string {
	if c.OS == "freebsd" {
		return []string{c.path("etc/cron.d"), c.path("usr/local/etc/cron.d")}
	}
	return []string{c.path("etc/cron.d")}
}

// IsRead reports whether this host's cron looks for a system crontab at this place.
func (f File) IsRead() bool {
	folder := filepath.Dir(f.path)
	isHere := func(other string) bool { return folder == other || crontab.SameFile(folder, other) }

	isMain := filepath.Base(f.path) == "crontab" && isHere(f.cron.path("etc"))
	return isMain || slices.ContainsFunc(f.cron.folders(), isHere)
}

// IsAt reports whether a path is this place. A link to the file is another place, since cron reads both.
func (f File) IsAt(path string) bool {
	return filepath.Base(path) == filepath.Base(f.path) && crontab.SameFile(filepath.Dir(path), filepath.Dir(f.path))
}

// IsOfAUser reports whether the place is among the crontabs of users, which have no user column.
func (f File) IsOfAUser() bool {
	return slices.ContainsFunc([]string{"var/spool/cron", "var/cron", "etc/crontabs"}, func(folder string) bool {
		return strings.HasPrefix(f.path, f.cron.path(folder)+"/")
	})
}

// WouldBeTrusted reports whether cron takes a file that this user writes.
func (f File) WouldBeTrusted() bool {
	etc, err := os.Stat(f.cron.path("etc"))
	return err != nil || int(ownerOf(etc)) == os.Geteuid()
}

// Link returns what the file is a symbolic link to, or "". Replace puts a file in place of the link.
func (f File) Link() string {
	target, _ := os.Readlink(f.path)
	return target
}
