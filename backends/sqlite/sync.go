package sqlite

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/storekit/reword"
)

// maxSyncs limits concurrent syncs, because each one occupies a thread while the disk hangs.
const maxSyncs = 64

// Sync implements [backends.Syncer]. It does not use the store's only connection, so a slow disk
// flush does not block renewals or other requests.
func (s *Store) Sync(ctx context.Context) error {
	done := make(chan error, 1)

	select {
	case s.syncs <- struct{}{}:
		go func() {
			err := s.syncLog()
			<-s.syncs
			done <- err
		}()
	case <-ctx.Done():
	}

	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return &backends.Error{
			Err:    reword.Wrap("syncing the database file timed out", ctx.Err()),
			Remedy: checkDisk,
		}
	}
}

// syncLog flushes the write-ahead log. That covers every commit, because SQLite syncs the database
// file itself before it discards a part of the log. If there is no log, SQLite has synced the
// database file, and syncLog flushes the directory, because a commit is then the deletion of the
// rollback journal.
//
// Do not open the database or the -shm file here: closing any descriptor of a file drops the
// process's POSIX locks on that file. SQLite holds no locks on the log.
func (s *Store) syncLog() error {
	f, err := os.Open(s.file() + "-wal")
	if errors.Is(err, fs.ErrNotExist) {
		f, err = os.Open(filepath.Dir(s.file()))
	}
	if err == nil {
		err = cmp.Or(f.Sync(), f.Close())
	}
	return s.explain(err)
}
