package observe

import (
	"cmp"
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

// WriteResult writes the run record, lockrun's exit code and its message to path as one JSON
// object. It replaces a symbolic link instead of following it, so that another user cannot make
// root overwrite an arbitrary file. removed is the result of an earlier [RemoveResult], or nil.
func WriteResult(path string, removed os.FileInfo, rec backends.Record, code int, message string) error {
	if err := checkTarget(path); err != nil {
		return err
	}
	if kind := protectedKind(path); kind != "" {
		return fmt.Errorf("%s is %s; choose a different file", path, kind)
	}

	record, err := ui.JSON(rec)
	if err == nil {
		text, _ := ui.JSON(message)
		err = replaceFile(path, removed, fmt.Appendf(record[:len(record)-1], `,"lockrun_exit_code":%d,"message":%s}`+"\n", code, text))
	}
	return explain(path, err)
}

// RemoveResult removes the regular file at path, unless WriteResult would refuse to overwrite it.
// It returns the removed file's description, or nil. It reports no error, because WriteResult will
// report the same one.
func RemoveResult(path string) os.FileInfo {
	info, err := os.Lstat(path)
	if err != nil || !info.Mode().IsRegular() || protectedKind(path) != "" {
		return nil
	}

	_ = os.Remove(path)
	return info
}

// protectedKind describes the file at path if it is a SQLite database or a lockrun metrics file,
// which a mistyped option must not overwrite. Otherwise it returns "".
func protectedKind(path string) string {
	info, err := os.Stat(path)
	if err != nil || !info.Mode().IsRegular() {
		return ""
	}
	f, err := os.Open(path)
	if err != nil {
		return ""
	}
	defer f.Close()

	head := make([]byte, 16)
	_, _ = f.Read(head)

	switch {
	case string(head) == "SQLite format 3\x00":
		return "a database"
	case strings.HasPrefix(string(head), "# HELP lockrun_"):
		return "a metrics file"
	}
	return ""
}

// explain adds the path and a remedy to an error from writing a file.
func explain(path string, err error) error {
	cause := cmp.Or(errors.Unwrap(err), err) // omit the temporary file's name
	switch {
	case err == nil:
		return nil
	case errors.Is(err, os.ErrNotExist):
		return fmt.Errorf("%s: the parent directory does not exist; create it, or correct the path", path)
	case errors.Is(err, os.ErrPermission):
		return fmt.Errorf("%s: %w; give this user write permission on the directory, or choose a different file", path, cause)
	}
	return fmt.Errorf("%s: %w", path, cause)
}

// checkTarget returns an error if path must not be replaced, such as a directory, a device or
// /dev/stdout. It accepts regular files, and symbolic links outside /dev and /proc.
func checkTarget(path string) error {
	fi, err := os.Lstat(path)
	whole, _ := filepath.Abs(path)
	switch {
	case err != nil || fi.Mode().IsRegular():
		return nil
	case strings.HasPrefix(whole, "/dev/"), strings.HasPrefix(whole, "/proc/"):
		return fmt.Errorf("%s is a device or a file descriptor; specify a regular file", path)
	case fi.Mode()&os.ModeSymlink == 0:
		return fmt.Errorf("%s is not a regular file; choose a different path", path)
	}
	return nil
}

// replaceFile replaces a file atomically, even across a power failure. The temporary file is
// created in the same directory, so it gets that directory's access control and group. Its name
// does not include the target's name, which may already have the maximum length. If the
// target is missing, old describes its predecessor, or is nil.
func replaceFile(path string, old os.FileInfo, data []byte) error {
	if current, err := os.Lstat(path); err == nil {
		old = current
	}

	name := filepath.Join(filepath.Dir(path), ".lockrun-"+rand.Text())
	f, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
	if err != nil {
		return err
	}
	defer os.Remove(name) // does nothing after a successful rename
	defer f.Close()
	// Preserve the mode only if this user owns the old file, so that another user cannot choose who
	// may write the new one.
	if old != nil && old.Mode().IsRegular() && int(old.Sys().(*syscall.Stat_t).Uid) == os.Geteuid() {
		if err := f.Chmod(old.Mode().Perm()); err != nil {
			return err
		}
	}
	_, err = f.Write(data)
	if err := cmp.Or(err, f.Sync(), f.Close()); err != nil {
		return err
	}
	return os.Rename(name, path)
}
