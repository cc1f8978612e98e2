// Package releases lists lockrun's releases, and builds them from the git history for tests and measurements.
//
// Call it from a folder of the repository. Sources and programs are kept in the user's cache folder.
package releases

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
)

// Release is a commit that people use.
type Release struct {
	Commit string
	Layout int  // of what it stores; hosts can share a store if theirs is the same
	Fleet  bool // it has the queue, ranges of ticks, stop, --standby and crontab
	Ledger bool // it has the ledger of ticks, shared pauses and hosts
}

// All has the releases, oldest first. Add each new one here.
var All = []Release{
	{Commit: "73b7790", Layout: 0},
	{Commit: "388f6f7", Layout: 1},
	{Commit: "ee1233c", Layout: 1, Fleet: true},
	{Commit: "217808a", Layout: 1, Fleet: true, Ledger: true},
}

// Latest returns the newest release.
func Latest() Release { return All[len(All)-1] }

// Sharing returns the releases that can share a store with today's lockrun.
func Sharing() []Release {
	return slices.DeleteFunc(slices.Clone(All), func(r Release) bool { return r.Layout != Latest().Layout })
}

// Fleets returns the releases that have the features for a fleet.
func Fleets() []Release {
	return slices.DeleteFunc(Sharing(), func(r Release) bool { return !r.Fleet })
}

// Ledgers returns the releases that keep a ledger of ticks, shared pauses and hosts.
func Ledgers() []Release {
	return slices.DeleteFunc(Sharing(), func(r Release) bool { return !r.Ledger })
}

// Source returns a folder with the release's files.
func (r Release) Source() (string, error) {
	return r.cached("source", func(to string) error {
		top, err := run("", "git", "rev-parse", "--show-toplevel")
		if err == nil {
			_, err = run("", "git", "cat-file", "-e", r.Commit+"^{commit}")
		}
		if err != nil {
			return fmt.Errorf("release %s is not in the git history here; use a full clone, or run git fetch --unshallow (%w)",
				r.Commit, err)
		}

		archive := to + ".tar"
		defer os.Remove(archive)
		if _, err := run(top, "git", "archive", "--output", archive, r.Commit); err != nil {
			return err
		}

		if err := os.Mkdir(to, 0o755); err != nil {
			return err
		}
		_, err = run(to, "tar", "-xf", archive)
		return err
	})
}

// Download fetches the modules that the release needs. Nothing else here uses the network.
func (r Release) Download() error {
	source, err := r.Source()
	if err != nil {
		return err
	}

	_, err = run(source, "go", "mod", "download")
	return err
}

// Binary returns the path of the release's program, as its own Makefile builds it.
func (r Release) Binary() (string, error) {
	source, err := r.Source()
	if err != nil {
		return "", err
	}

	return r.cached("lockrun", func(to string) error {
		_, err := run(source, "env", "GOPROXY=off", "MAKEFLAGS=", "make", "build", "OUT=lockrun", "VERSION="+r.Commit)
		if err != nil {
			return fmt.Errorf("cannot build release %s; make needs downloads its modules: %w", r.Commit, err)
		}
		return os.Rename(filepath.Join(source, "lockrun"), to)
	})
}

// cached returns the path of a file or folder. If it is missing, one process at a time calls create.
func (r Release) cached(name string, create func(path string) error) (string, error) {
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", err
	}
	path := filepath.Join(cache, "lockrun-releases", r.Commit, name)
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return "", err
	}

	lock, err := os.Create(path + ".lock")
	if err != nil {
		return "", err
	}
	defer lock.Close()
	if err := syscall.Flock(int(lock.Fd()), syscall.LOCK_EX); err != nil {
		return "", err
	}
	if _, err := os.Stat(path); err == nil {
		return path, nil
	}

	partial := path + ".partial"
	if err := os.RemoveAll(partial); err != nil {
		return "", err
	}
	if err := create(partial); err != nil {
		return "", err
	}
	return path, os.Rename(partial, path)
}

func run(dir, program string, args ...string) (string, error) {
	cmd := exec.Command(program, args...)
	cmd.Dir = dir

	out, err := cmd.CombinedOutput()
	out = bytes.TrimSpace(out)
	if err != nil {
		return "", fmt.Errorf("%v: %w: %s", cmd, err, out)
	}
	return string(out), nil
}
