package installed

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"github.com/lockrun/lockrun/internal/ui"
)

const lockTimeout = time.Minute

// Lock serializes this user's changes to crontabs. Hold it from Read until Replace has returned, or
// Replace could mistake a concurrent installation for damage and undo it.
//
// It locks a file in the private state directory, because any user could hold a lock on
// /etc/cron.d. If that directory is unavailable or does not support flock(2), the caller proceeds
// without a lock, since the host must still get its crontab.
func Lock(env []string) (unlock func(), _ error) {
	path, err := stateDir(env)
	if err != nil {
		return func() {}, nil
	}

	// Do not lock the directory itself, because the SQLite store locks it while creating the
	// default database.
	path = filepath.Join(path, "apply.lock")
	file, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE|unix.O_NOFOLLOW, 0o600)
	if err != nil {
		return func() {}, nil
	}

	for deadline := time.Now().Add(lockTimeout); time.Now().Before(deadline); time.Sleep(50 * time.Millisecond) {
		if err := unix.Flock(int(file.Fd()), unix.LOCK_EX|unix.LOCK_NB); !errors.Is(err, unix.EWOULDBLOCK) {
			return func() { file.Close() }, nil
		}
	}

	file.Close()
	return nil, fmt.Errorf("another lockrun crontab --apply did not release the lock file %s within %s; try again when it has finished", path, ui.Duration(lockTimeout))
}
