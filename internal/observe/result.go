package observe

import (
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/ui"
)

// WriteResult writes the result file: one object with the run record's fields, the code that lockrun exits with, and what it said
// about it. A reader sees the old file or the new one, never a part. A link is replaced by the file, so that nobody can have root's
// run write to a file of their choice.
func WriteResult(path string, rec backends.Record, code int, message string) error {
	if err := checkTarget(path); err != nil {
		return err
	}
	record, err := ui.JSON(rec)
	if err != nil {
		return err
	}
	own, err := ui.JSON(struct {
		Code    int    `json:"lockrun_exit_code"`
		Message string `json:"message"`
	}{code, message})
	if err != nil {
		return err
	}
	// Two objects become one: the names and the order of the record's fields are its own business.
	joined := append(record[:len(record)-1], ',')
	joined = append(joined, own[1:]...)
	return notReplaced(path, replaceFile(path, append(joined, '\n')))
}

// checkTarget refuses what must not be replaced: a device, and a log that somebody has open as /dev/stdout.
func checkTarget(path string) error {
	fi, err := os.Lstat(path)
	whole, _ := filepath.Abs(path)
	switch {
	case err != nil || fi.Mode().IsRegular():
		return nil
	case strings.HasPrefix(whole, "/dev/"), strings.HasPrefix(whole, "/proc/"):
		return fmt.Errorf("%s is a device or an open descriptor, not a file; name a file", path)
	case fi.Mode()&os.ModeSymlink == 0:
		return fmt.Errorf("%s is not a plain file; name one", path)
	}
	return nil
}

// notReplaced says why a file was not replaced, by its own name and not by that of what is made beside it.
func notReplaced(path string, err error) error {
	var moved *os.LinkError
	cause := ui.Cause(err)
	if errors.As(err, &moved) {
		cause = moved.Err
	}
	switch {
	case err == nil:
		return nil
	case errors.Is(err, os.ErrNotExist):
		return fmt.Errorf("%s: its folder does not exist; create it, or correct the path", path)
	case errors.Is(err, os.ErrPermission):
		return fmt.Errorf("%s: %w; let this user write to its folder, or name another file", path, cause)
	}
	return fmt.Errorf("%s: %w", path, cause)
}

// replaceFile gives a file new contents, which a reader sees whole or not at all, after a power cut too. What is new is made
// beside the file and not in $TMPDIR: there others could read what a private folder is to keep, and the group that a folder
// gives its files would be missing. Its name does not contain the file's, which may be as long as names can be.
func replaceFile(path string, data []byte) error {
	name := filepath.Join(filepath.Dir(path), ".lockrun-"+rand.Text())
	f, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
	if err != nil {
		return err
	}
	defer os.Remove(name) // renamed, if all went well
	defer f.Close()
	if mode, ours := ownMode(path); ours {
		if err := f.Chmod(mode); err != nil {
			return err
		}
	}
	if _, err := f.Write(data); err != nil {
		return err
	}
	if err := f.Sync(); err != nil {
		return err
	}
	if err := f.Close(); err != nil {
		return err
	}
	return os.Rename(name, path)
}

// ownMode is the mode of a file of this user's, who may have chosen it. A file of somebody else's says nothing about who may
// write to what replaces it.
func ownMode(path string) (os.FileMode, bool) {
	fi, err := os.Lstat(path)
	if err != nil || !fi.Mode().IsRegular() {
		return 0, false
	}
	st, ok := fi.Sys().(*syscall.Stat_t)
	return fi.Mode().Perm(), ok && int(st.Uid) == os.Geteuid()
}
