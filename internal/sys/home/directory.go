//go:build unix

package home

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// RootDir is the directory of root's default store.
const RootDir = "/var/lib/lockrun"

// RootDirMode admits only root and the directory's group, because a reader can see stored output,
// and can block jobs by locking the database. The setgid bit gives new files that group.
const RootDirMode = fs.ModeSetgid | 0o750

// CreateDir creates dir, the directory of this user's default store, unless it exists.
func CreateDir(dir string) error {
	if _, err := os.Stat(dir); err == nil {
		return nil
	}
	if os.Geteuid() != 0 {
		return os.MkdirAll(dir, 0o700)
	}

	if err := os.MkdirAll(filepath.Dir(dir), 0o755); err != nil {
		return err
	}

	err := os.Mkdir(dir, RootDirMode)
	if errors.Is(err, fs.ErrExist) { // a concurrent run has created the directory
		return nil
	}
	return cmp.Or(err, os.Chmod(dir, RootDirMode)) // Mkdir applies the umask and ignores setgid
}

// RestrictRootDir gives RootDir its mode if it has the 0755 with which releases up to 1.7 created
// it. Any other mode or owner is somebody's choice, and so is a link to a directory of another name.
func RestrictRootDir() {
	var st unix.Stat_t
	if unix.Stat(RootDir, &st) != nil || st.Uid != 0 || st.Mode&0o7777 != 0o755 {
		return
	}

	if dir, _ := filepath.EvalSymlinks(RootDir); filepath.Base(dir) == filepath.Base(RootDir) {
		_ = os.Chmod(dir, RootDirMode) // jobs must run even if the file system refuses
	}
}
