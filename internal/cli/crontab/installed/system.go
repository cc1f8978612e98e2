package installed

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"

	"github.com/lockrun/lockrun/internal/cli/crontab"
	"github.com/lockrun/lockrun/internal/ui"
)

// Cron models a host's cron daemon: which files it reads and which environment it gives to jobs.
// The rules follow the source code of each implementation.
type Cron struct {
	Kind crontab.Cron
	OS   string // as in runtime.GOOS
	Root string // root of the host's file system
}

// CronOf returns the cron of this host.
func CronOf(h crontab.Host) Cron { return Cron{Kind: h.Cron, OS: runtime.GOOS, Root: "/"} }

func (c Cron) path(name string) string { return filepath.Join(c.Root, name) }

// ErrIgnored is wrapped by errors about a file that cron does not read.
var ErrIgnored = errors.New("cron ignores this file")

// System returns the system crontabs, which have a user column, and an error for each file or
// directory that it skipped.
//
// Like cron, it accepts only files that nobody but root can modify. Otherwise root could run a line
// that another user has written.
func (c Cron) System() (found []Crontab, leftOut []error) {
	var paths []string
	if _, err := os.Lstat(c.path("etc/crontab")); err == nil {
		paths = append(paths, c.path("etc/crontab"))
	}

	for _, dir := range c.systemDirs() {
		entries, err := os.ReadDir(dir)
		if err != nil && !errors.Is(err, os.ErrNotExist) {
			leftOut = append(leftOut, fmt.Errorf("%s: %w", dir, ui.Cause(err)))
		}
		for _, entry := range entries {
			if entry.Name()[0] != '.' { // hidden files are never meant for cron
				paths = append(paths, filepath.Join(dir, entry.Name()))
			}
		}
	}

	for _, path := range paths {
		in, err := c.File(path, nil).Read()
		switch {
		case err != nil:
			leftOut = append(leftOut, err)
		case in.Ignored:
			leftOut = append(leftOut, fmt.Errorf("%s: %w, because the file has the wrong owner or permissions, or more than one hard link", path, ErrIgnored))
		case in.Text != "":
			found = append(found, in)
		}
	}
	return found, leftOut
}

// whyIgnored returns the reason why cron ignores a file at path, or "". Each implementation has its
// own rule for skipping the backup files of editors and package managers.
func (c Cron) whyIgnored(path string) string {
	const plain = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-"

	name := filepath.Base(path)
	inCronD := filepath.Base(filepath.Dir(path)) == "cron.d"
	isCopy := slices.ContainsFunc([]string{"~", ".rpmsave", ".rpmorig", ".rpmnew"}, func(end string) bool { return strings.HasSuffix(name, end) })

	switch {
	case c.Kind == crontab.BusyBox && (inCronD || path == c.path("etc/crontab")):
		return "BusyBox reads only per-user crontabs"
	case !inCronD:
	case name[0] == '.':
		return "its name starts with a dot"
	case c.OS == "freebsd":
	case c.Kind == crontab.Cronie && (name[0] == '#' || isCopy):
		return "it is named like a backup file"
	case c.Kind != crontab.Cronie && strings.Trim(name, plain) != "":
		return "its name contains characters other than letters, digits, _ and -"
	}
	return ""
}

// File is the [Place] of a system crontab, which has a user column.
type File struct {
	Source os.FileInfo // the source file of the new crontab; may be nil

	cron Cron
	path string
	env  []string
}

// File returns the system crontab location at path. env determines the backup directory.
func (c Cron) File(path string, env []string) File { return File{cron: c, path: path, env: env} }

// Read implements Place. The error wraps [ErrIgnored] if cron ignores files with this name.
func (f File) Read() (Crontab, error) {
	if why := f.cron.whyIgnored(f.path); why != "" {
		return Crontab{}, fmt.Errorf("%s: %w, because %s", f.path, ErrIgnored, why)
	}

	in, err := f.read()
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return Crontab{}, fmt.Errorf("%s: %w", f.path, ui.Cause(err))
	}
	return in, nil
}

func (f File) read() (Crontab, error) {
	in := Crontab{Path: f.path}

	etc, etcErr := os.Stat(f.cron.path("etc"))
	link, linkErr := os.Lstat(f.path)
	if err := cmp.Or(etcErr, linkErr); err != nil {
		return in, err
	}

	file, err := os.OpenFile(f.path, os.O_RDONLY|syscall.O_NONBLOCK, 0) // do not block on a FIFO
	if err != nil {
		return in, err
	}
	defer file.Close()

	info, err := file.Stat()
	if err != nil {
		return in, err
	}
	if !info.Mode().IsRegular() {
		return in, errors.New("not a regular file")
	}

	text, err := io.ReadAll(io.LimitReader(file, crontab.MaxBytes+1))
	if len(text) > crontab.MaxBytes {
		return in, fmt.Errorf("the file is larger than %d MiB", crontab.MaxBytes>>20)
	}

	in.Text, in.Ignored = string(text), f.isForCron() && (!f.cron.trusts(etc, link, info) || f.cron.rejectsHardLinks(info))
	return in, err
}

// isForCron reports whether the file is meant for this host's cron rather than, for example, for an
// image that is being built.
func (f File) isForCron() bool {
	return f.IsRead() || strings.HasPrefix(f.path, f.cron.path("etc")+"/") || strings.HasPrefix(f.path, f.cron.path("usr/local/etc")+"/")
}

// trusts reports whether cron accepts the owner and mode of file. Cron requires that nobody but the
// owner of /etc can modify the file. link is the result of Lstat on the file's path.
func (c Cron) trusts(etc, link, file os.FileInfo) bool {
	forbidden := os.FileMode(0o022)
	if c.Kind == crontab.Cronie {
		forbidden = 0o133
	}
	return ownerOf(file) == ownerOf(etc) && ownerOf(link) == ownerOf(etc) && file.Mode()&forbidden == 0
}

// rejectsHardLinks reports whether the file has several hard links and this is Debian's cron, which
// ignores such a file.
func (c Cron) rejectsHardLinks(file os.FileInfo) bool {
	return c.Kind == crontab.Vixie && c.OS == "linux" && file.Sys().(*syscall.Stat_t).Nlink > 1
}

func ownerOf(info os.FileInfo) uint32 { return info.Sys().(*syscall.Stat_t).Uid }

// Replace implements Place. The replacement is atomic, so cron never sees a partial file.
func (f File) Replace(old Crontab, text string) (copied string, _ error) {
	next, copied, err := prepare(filepath.Dir(f.path), text, old, f.env)
	if err != nil {
		return "", err
	}
	defer os.Remove(next)

	err = f.inheritMode(next)
	if err == nil {
		err = os.Rename(next, f.path)
	}
	if err != nil {
		_ = os.Remove(copied) // the old crontab is still installed
		return "", fmt.Errorf("cannot install the crontab: %w; %s", err, untouched)
	}
	return copied, nil
}

// inheritMode gives the file next the read permissions of the installed crontab, which may contain
// passwords. If no crontab is installed yet, the permissions follow f.Source and the umask.
func (f File) inheritMode(next string) error {
	if old, err := os.Stat(f.path); err == nil {
		return copyReadAccess(next, old, 0o044)
	}

	umask := syscall.Umask(0o077)
	syscall.Umask(umask)
	readers := 0o044 &^ os.FileMode(umask)

	if f.Source == nil || f.Source.Mode()&0o044 == 0o044 { // the group is irrelevant
		return os.Chmod(next, 0o600|readers)
	}
	return copyReadAccess(next, f.Source, readers)
}

// copyReadAccess gives path the group of model, and the permission bits in readers that model has.
// If the group cannot be set, path gets no group permission.
func copyReadAccess(path string, model os.FileInfo, readers os.FileMode) error {
	// Only root can assign an arbitrary group.
	if os.Chown(path, -1, int(model.Sys().(*syscall.Stat_t).Gid)) != nil {
		readers &= 0o004
	}
	return os.Chmod(path, 0o600|model.Mode()&readers)
}
