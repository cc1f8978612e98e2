//go:build unix

// Package home keeps lockrun from using another user's home directory. The environment often points
// to one: supervisord's user= keeps root's HOME, and sudo -E keeps the caller's. The configuration
// there belongs to the other user, and a directory that root creates there would be inaccessible to
// that user.
package home

import (
	"os/user"
	"path/filepath"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// Own wraps getenv to hide other users' home directories. If HOME belongs to another user, it is
// replaced with the home directory of uid, or "" if there is none. An XDG_* variable that points
// into another user's home becomes empty.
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
		// su changes HOME, but leaves the XDG variables of the previous user.
		case inHomeOfAnotherAccount(value, uid) && !usableWithoutAccount(value, uid):
			return ""
		}
		return value
	}
}

// DatabaseName is the file name of the default store.
const DatabaseName = "lockrun.db"

// Database returns the path of the default store of uid, or "" if that user has no state directory.
func Database(getenv func(string) string, uid int) string {
	if uid == 0 {
		return filepath.Join(RootDir, DatabaseName)
	}
	if dir := StateDir(Own(getenv, uid)); dir != "" {
		return filepath.Join(dir, DatabaseName)
	}
	return ""
}

// StateDir returns lockrun's directory under XDG_STATE_HOME or HOME, or "" if neither is an
// absolute path.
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

// isForeign reports whether home belongs to a user other than uid. Root owns most directories that
// are nobody's home, such as / or an image's /app, so a directory owned by root is foreign only if
// it is root's home or is inaccessible to this process.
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

// usableWithoutAccount reports whether uid has no home directory of its own and can write to path.
// Container platforms such as OpenShift run an image under an arbitrary uid, with a group-writable
// HOME. Root is excluded because it can write anywhere.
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

// nearest returns path, or its closest ancestor that this process can stat, together with the
// owner's uid.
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

// ofAccount returns the home directory of uid from the user database, or "".
func ofAccount(uid int) string {
	account, err := user.LookupId(strconv.Itoa(uid))
	if err != nil || !filepath.IsAbs(account.HomeDir) {
		return ""
	}
	return filepath.Clean(account.HomeDir)
}
