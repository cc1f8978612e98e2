//go:build unix

// Package home keeps lockrun out of another user's home. The environment often names one: supervisord's user= leaves root's, and
// sudo -E the caller's. Settings there are not this user's, and a folder that root makes there locks its owner out.
package home

import (
	"os/user"
	"path/filepath"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// Own returns getenv without the homes of others. If HOME is one, it becomes that of this user's account, or empty. A folder
// like XDG_CONFIG_HOME becomes empty if it lies in one.
func Own(getenv func(string) string, uid int) func(string) string {
	given := getenv("HOME")
	foreign := isForeign(given, uid)

	return func(name string) string {
		value := getenv(name)

		switch {
		case name == "HOME" && foreign:
			return ofAccount(uid)
		case !strings.HasPrefix(name, "XDG_") || !filepath.IsAbs(value):
			return value
		case foreign && contains(given, value):
			return ""
		case inHomeOfAnotherAccount(value, uid) && !usableWithoutAccount(value, uid): // su changes only HOME
			return ""
		}
		return value
	}
}

// DatabaseName is the file name of the default store.
const DatabaseName = "lockrun.db"

// StateDir returns lockrun's directory under XDG_STATE_HOME or HOME, or "" if neither is an absolute path.
func StateDir(getenv func(string) string) string {
	dir := getenv("XDG_STATE_HOME")
	if !filepath.IsAbs(dir) {
		dir = filepath.Join(getenv("HOME"), ".local", "state")
	}

	if !filepath.IsAbs(dir) {
		return ""
	}
	return filepath.Join(dir, "lockrun")
}

// isForeign reports whether a home belongs to another user. Root owns most folders that are nobody's home, like / or an image's
// /app. So one of root's counts only if it is root's home, or closed to this process.
func isForeign(home string, uid int) bool {
	if !filepath.IsAbs(home) {
		return false
	}

	dir, owner := nearest(home)
	if owner == uid || dir == "/" || filepath.Clean(home) == ofAccount(uid) || usableWithoutAccount(home, uid) {
		return false
	}

	closed := unix.Faccessat(unix.AT_FDCWD, dir, unix.X_OK, unix.AT_EACCESS) != nil
	return owner != 0 || closed || dir == ofAccount(0)
}

// usableWithoutAccount reports whether uid has no home directory of its own and can write to path. Container platforms such as
// OpenShift run an image under an arbitrary uid, with a group-writable HOME. Root is excluded because it can write anywhere.
func usableWithoutAccount(path string, uid int) bool {
	dir, _ := nearest(path)
	return uid != 0 && ofAccount(uid) == "" && unix.Faccessat(unix.AT_FDCWD, dir, unix.W_OK|unix.X_OK, unix.AT_EACCESS) == nil
}

func inHomeOfAnotherAccount(path string, uid int) bool {
	_, owner := nearest(path)
	if owner == uid {
		return false
	}

	theirs := ofAccount(owner)
	return theirs != "" && theirs != "/" && contains(theirs, path)
}

// nearest returns the path or its closest parent that this process can see, and the owner of that.
func nearest(path string) (_ string, owner int) {
	var stat unix.Stat_t

	path = filepath.Clean(path)
	for unix.Stat(path, &stat) != nil && path != "/" {
		path = filepath.Dir(path)
	}
	return path, int(stat.Uid)
}

func contains(dir, path string) bool {
	return strings.HasPrefix(filepath.Clean(path)+"/", filepath.Clean(dir)+"/")
}

// ofAccount returns the home in /etc/passwd, or "".
func ofAccount(uid int) string {
	account, err := user.LookupId(strconv.Itoa(uid))
	if err != nil || !filepath.IsAbs(account.HomeDir) {
		return ""
	}
	return filepath.Clean(account.HomeDir)
}
