package observe

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"syscall"

	"github.com/lockrun/lockrun/internal/report/metrics"
)

// maxTotalsSize is enough for more than ten thousand keys.
const maxTotalsSize = 64 << 20

// totalsFile is a file for node_exporter's textfile collector that many runs update. Each update
// replaces the file, so the locks are taken on hidden files in the same directory.
type totalsFile struct{ path string }

// findTotals resolves path to a totalsFile. It follows symbolic links, but rejects one that another
// user has created in a shared directory such as /tmp.
func findTotals(path string) (totalsFile, error) {
	const maxLinks = 40

	for range maxLinks {
		if err := checkTarget(path); err != nil {
			return totalsFile{}, err
		}

		target, err := os.Readlink(path)
		if err != nil {
			return totalsFile{path: path}, nil
		}
		if isPlanted(path) {
			return totalsFile{}, fmt.Errorf("refusing to follow %s, because it is another user's symbolic link in a shared directory; use a different directory", path)
		}

		if !filepath.IsAbs(target) {
			dir, _ := filepath.Split(path) // filepath.Join would resolve ".." lexically, ignoring links
			target = dir + target
		}
		path = target
	}
	return totalsFile{}, explain(path, syscall.ELOOP)
}

func isPlanted(path string) bool {
	dir, _ := filepath.Split(path)
	parent, parentErr := os.Stat(dir + ".")
	link, linkErr := os.Lstat(path)
	if parentErr != nil || linkErr != nil {
		return true
	}

	shared := parent.Mode()&os.ModeSticky != 0
	return shared && ownerOf(link) != os.Geteuid() && ownerOf(link) != ownerOf(parent)
}

func ownerOf(info os.FileInfo) int { return int(info.Sys().(*syscall.Stat_t).Uid) }

// update applies change to the totals under an exclusive lock.
func (f totalsFile) update(ctx context.Context, change func(*metrics.Totals)) error {
	lock, err := f.lock("lock")
	if err != nil {
		return err
	}
	defer lock.Close()

	t, err := f.read()
	if err != nil {
		return err
	}

	change(t)
	text := t.Text()
	switch {
	case len(text) > maxTotalsSize:
		return f.tooLarge()
	case ctx.Err() != nil:
		return errTooSlow
	}
	return explain(f.path, f.replace(text))
}

// sibling returns the path of a hidden auxiliary file in the same directory as f.
func (f totalsFile) sibling(suffix string) string {
	const maxName = 255

	dir, name := filepath.Split(f.path)
	if len(name)+len(suffix)+2 > maxName {
		name = fmt.Sprintf("lockrun-%x", sha256.Sum256([]byte(name)))
	}
	return dir + "." + name + "." + suffix
}

const readOnly = os.O_RDONLY | syscall.O_NOFOLLOW | syscall.O_NONBLOCK

// lock waits for an exclusive lock, which is held until the returned file is closed. It opens the
// lock file read-only, so that different users can share it.
func (f totalsFile) lock(suffix string) (*os.File, error) {
	// Try without O_CREATE first, because in a shared directory the kernel rejects that flag for
	// another user's file.
	file, err := os.OpenFile(f.sibling(suffix), readOnly, 0)
	if errors.Is(err, os.ErrNotExist) {
		file, err = os.OpenFile(f.sibling(suffix), readOnly|os.O_CREATE, 0o644)
	}
	if err != nil {
		if _, statErr := os.Lstat(f.sibling(suffix)); statErr == nil && errors.Is(err, os.ErrPermission) {
			return nil, fmt.Errorf("%w; give this user read permission on that lock file", err)
		}
		return nil, explain(f.path, err)
	}

	for err = syscall.EINTR; err == syscall.EINTR; {
		err = syscall.Flock(int(file.Fd()), syscall.LOCK_EX)
	}
	if err != nil {
		file.Close()
		return nil, explain(file.Name(), err)
	}
	return file, nil
}

func (f totalsFile) read() (*metrics.Totals, error) {
	file, err := os.OpenFile(f.path, readOnly, 0)
	if errors.Is(err, os.ErrNotExist) {
		return metrics.ParseTotals("")
	}
	if err != nil {
		return nil, err
	}
	defer file.Close()

	text, err := io.ReadAll(io.LimitReader(file, maxTotalsSize+1))
	if err != nil {
		return nil, err
	}
	if len(text) > maxTotalsSize {
		return nil, f.tooLarge()
	}

	t, err := metrics.ParseTotals(string(text))
	if err != nil {
		return nil, fmt.Errorf("%s is corrupt or is not a lockrun metrics file: %w; move it to another directory, or choose a different file", f.path, err)
	}
	return t, nil
}

func (f totalsFile) tooLarge() error {
	return fmt.Errorf("%s has reached the limit of %d MB for a metrics file; "+
		"move it to another directory, and use fewer lock keys, because each key adds to the file", f.path, maxTotalsSize>>20)
}

// replace atomically replaces the file's content. It does not call fsync, because other runs are
// waiting for the lock.
func (f totalsFile) replace(text []byte) error {
	name := f.sibling("new")
	os.Remove(name) // a killed run may have left the file behind

	file, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	defer os.Remove(name) // does nothing after a successful rename

	_, err = file.Write(text)
	err = cmp.Or(err, f.copyPermissions(file), file.Close())
	if err != nil {
		return err
	}
	return os.Rename(name, f.path)
}

// copyPermissions gives the new file the mode and owner of the old file. If there is no old file,
// the new one is world-readable, because the collector runs as another user.
func (f totalsFile) copyPermissions(to *os.File) error {
	old, err := os.Lstat(f.path)
	if err != nil {
		return to.Chmod(0o644)
	}

	mode := old.Mode().Perm()
	err = to.Chown(ownerOf(old), int(old.Sys().(*syscall.Stat_t).Gid))
	if err != nil && ownerOf(old) != os.Geteuid() {
		mode &^= 0o022 // another user must not choose who may write the new file
	}
	return to.Chmod(mode)
}
