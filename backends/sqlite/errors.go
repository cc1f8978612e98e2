package sqlite

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/internal/manual"
	"github.com/lockrun/lockrun/internal/layout0"
	"github.com/lockrun/lockrun/internal/storekit/reword"
)

// The SQLite result codes that this package handles.
const (
	codeError, codePerm, codeBusy, codeLocked, codeReadOnly, codeIOErr = 1, 3, 5, 6, 8, 10
	codeCorrupt, codeFull, codeCantOpen, codeProtocol, codeNotADB      = 11, 13, 14, 15, 26
)

const restore = "follow " + manual.Restore + "; without a backup, follow " + manual.Replace +
	", and in its step 2 move the file and its -wal and -shm files to another directory"

const checkDisk = "check the kernel log for disk errors"

// temporary reports whether a retry may succeed: another process holds the lock, or has just
// created a -wal or -shm file and not yet set its mode.
func temporary(err error, tries int) bool {
	switch code(err) {
	case codeBusy, codeLocked, codeProtocol:
		return true
	case codePerm, codeReadOnly, codeIOErr, codeCantOpen:
		return tries < 16
	}
	return false
}

// explain adds a remedy to err.
func (s *Store) explain(err error) error {
	var known *backends.Error
	if err == nil || errors.Is(err, backends.ErrConflict) || errors.As(err, &known) {
		return err
	}
	dir, e := filepath.Dir(s.file()), &backends.Error{Err: err, Permanent: true}
	limit := s.adviceForLimit(err)
	switch c := code(err); {
	case limit != "":
		e.Remedy, e.Permanent = limit, false
	case c == codeBusy, c == codeLocked, c == codeProtocol:
		e.Err, e.Permanent = reword.Wrap("the database is locked by another process", err), false
		e.Remedy = "run " + listUsers + s.path + " to list the processes that have the database open"
	case c == codeFull, c == codeIOErr, errors.Is(err, unix.ENOSPC), errors.Is(err, unix.EDQUOT):
		e.Remedy, e.Permanent = "free some space in "+dir+"; if the disk is not full, check the kernel log for disk errors", false
	case errors.Is(err, unix.EIO):
		e.Remedy = checkDisk
	case errors.Is(err, unix.EROFS), errors.Is(s.denied(), unix.EROFS): // for example, remounted after a disk error
		e.Err, e.Permanent = reword.Wrap("the file system of "+dir+" is read-only", err), false
		e.Remedy = "remount the file system read-write"
	case c == codeError, c == codeCorrupt, c == codeNotADB:
		if strings.Contains(err.Error(), "no such table") {
			if version, _ := oldVersion(s.c); version == unmigrated {
				return layout0.ErrUnmigrated
			}
			e.Err = whyNoTable(s.c)
		}
		e.Remedy = "use another file if this file was never lockrun's database; otherwise " + restore
		if errors.Is(e.Err, backends.ErrVersion) {
			e.Remedy = "upgrade lockrun"
		}
	case errors.Is(err, fs.ErrNotExist):
		e.Err = reword.Wrap("the directory "+dir+" does not exist", err)
		e.Remedy = "check the path and its mount; for a new store, create the directory, for example with: install -d -m 2770 -g GROUP " + dir
	default:
		if why := s.denied(); why != nil {
			e.Err = why
		}
		e.Remedy = "make the file, its -wal and -shm files and its directory writable by the group that runs the jobs " +
			"(chgrp GROUP on all, chmod g+rw on the files, chmod g+rwxs on the directory)"
		if s.readOnly {
			e.Remedy = s.adviceForReader()
		}
	}
	return e
}

// adviceForLimit returns a remedy if a resource limit of this process caused err, and "" otherwise.
// SQLite reports such failures as disk or permission errors.
func (s *Store) adviceForLimit(err error) string {
	c := code(err)
	if errors.Is(err, unix.EMFILE) || (c == codeCantOpen || c == codeIOErr) && s.outOfDescriptors() {
		return "the open file limit of this process is too low; raise it (ulimit -n, or LimitNOFILE= in a systemd unit)"
	}
	if errors.Is(err, unix.EFBIG) || (c == codeFull || c == codeIOErr) && s.nearSizeLimit() {
		return "the file size limit of this process is too low; raise it (ulimit -f, or LimitFSIZE= in a systemd unit)"
	}
	return ""
}

// outOfDescriptors reports whether the process has too few free file descriptors for a connection.
// It opens as many as a connection needs, because the failed connection has already closed its own.
func (s *Store) outOfDescriptors() bool {
	for range 4 {
		fd, err := unix.Open(filepath.Dir(s.file()), unix.O_RDONLY|unix.O_CLOEXEC|unix.O_DIRECTORY, 0)
		if err != nil {
			return errors.Is(err, unix.EMFILE)
		}
		defer unix.Close(fd)
	}
	return false
}

// nearSizeLimit reports whether one more write could grow the database or its log past
// RLIMIT_FSIZE.
func (s *Store) nearSizeLimit() bool {
	var limit unix.Rlimit
	if unix.Getrlimit(unix.RLIMIT_FSIZE, &limit) != nil {
		return false
	}

	needed := uint64(1 << 20)
	for _, path := range []string{s.file(), s.file() + "-wal"} {
		if info, err := os.Stat(path); err == nil {
			needed += uint64(info.Size())
		}
	}
	return uint64(limit.Cur) < needed
}

// whyNoTable returns an error that explains why lockrun's table is missing.
func whyNoTable(c *conn) error {
	tables, err := c.query(`SELECT name, '', '' FROM sqlite_master WHERE type='table' ORDER BY name NOT LIKE 'lockrun%'`)
	switch {
	case err != nil || len(tables) == 0:
		return errors.New("lockrun's table is missing from the database")
	case strings.HasPrefix(tables[0].Name, "lockrun"):
		return reword.Wrap("the database was created by another version of lockrun", backends.ErrVersion)
	}
	return errors.New("the file is another program's database")
}

// denied returns an error that names the database file or directory that this user cannot access,
// or nil. SQLite's own error does not name the path.
func (s *Store) denied() error {
	need := uint32(unix.R_OK | unix.W_OK)
	if s.readOnly {
		need = unix.R_OK
	}
	file := s.file()
	for _, path := range []string{file, file + "-wal", file + "-shm", filepath.Dir(file)} {
		err := unix.Access(path, need)
		var st unix.Stat_t
		if err != nil && unix.Stat(path, &st) == nil {
			return fmt.Errorf("%s: %w (owner %d, group %d, mode %04o; running as user %d)", path, err, st.Uid, st.Gid, st.Mode&0o7777, os.Geteuid())
		}
	}
	return nil
}
