package installed

import (
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/lockrun/lockrun/internal/cli/crontab"
)

// The functions in this file predict how cron will treat a crontab that is installed as a File.

// systemDirs returns the directories from which cron reads system crontabs.
func (c Cron) systemDirs() []string {
	if c.OS == "freebsd" {
		return []string{c.path("etc/cron.d"), c.path("usr/local/etc/cron.d")}
	}
	return []string{c.path("etc/cron.d")}
}

// IsRead reports whether this host's cron reads a system crontab from f's path.
func (f File) IsRead() bool {
	dir := filepath.Dir(f.path)
	isHere := func(other string) bool { return dir == other || crontab.SameFile(dir, other) }

	isMain := filepath.Base(f.path) == "crontab" && isHere(f.cron.path("etc"))
	return isMain || slices.ContainsFunc(f.cron.systemDirs(), isHere)
}

// IsAt reports whether path names the same directory entry as f. A link to the file does not count,
// because cron reads both the link and the file.
func (f File) IsAt(path string) bool {
	return filepath.Base(path) == filepath.Base(f.path) && crontab.SameFile(filepath.Dir(path), filepath.Dir(f.path))
}

// IsOfAUser reports whether f is in a directory of per-user crontabs, which have no user column.
func (f File) IsOfAUser() bool {
	return slices.ContainsFunc([]string{"var/spool/cron", "var/cron", "etc/crontabs"}, func(dir string) bool {
		return strings.HasPrefix(f.path, f.cron.path(dir)+"/")
	})
}

// WouldBeTrusted reports whether cron would accept a file owned by the current user.
func (f File) WouldBeTrusted() bool {
	etc, err := os.Stat(f.cron.path("etc"))
	return err != nil || int(ownerOf(etc)) == os.Geteuid()
}

// Link returns the file's target if it is a symbolic link, or "". Replace overwrites the link
// itself with a regular file.
func (f File) Link() string {
	target, _ := os.Readlink(f.path)
	return target
}
