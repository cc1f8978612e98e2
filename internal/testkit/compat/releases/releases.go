// Package releases lists lockrun's releases, and builds them from the git history for tests and measurements.
//
// Call it from a folder of the repository. Sources and programs are kept in the user's cache folder.
package releases

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/lockrun/lockrun/internal/testkit/sandbox"
)

// Release is a commit that people use.
type Release struct {
	Version string
	Commit  string
	Layout  int  // of what it stores; hosts can share a store if theirs is the same
	Fleet   bool // it has the queue, ranges of ticks, stop, --standby and crontab
	Ledger  bool // it has the ledger of ticks, shared pauses and hosts
	Keys    bool // it has --with, --lock-delay, --pause-after, late reports and crontab --adopt
	Ends    bool // it counts a job that ends without its lease, warns of a second start, and has crontab --to

	systemFile string // the variable with the path of the host's config file
}

const (
	inConfig = "github.com/lockrun/lockrun/internal/config.SystemFile"
	inCLI    = "github.com/lockrun/lockrun/internal/cli/config.SystemFile"
)

// All has the releases, oldest first. Add each new one here.
var All = []Release{
	{Version: "0.1.0", Commit: "73b7790", Layout: 0, systemFile: "main.systemConfig"},
	{Version: "0.2.0", Commit: "388f6f7", Layout: 1, systemFile: inConfig},
	{Version: "0.3.0", Commit: "ee1233c", Layout: 1, Fleet: true, systemFile: inConfig},
	{Version: "1.0.0", Commit: "217808a", Layout: 1, Fleet: true, Ledger: true, systemFile: inConfig},
	{Version: "1.1.0", Commit: "06c17a6", Layout: 1, Fleet: true, Ledger: true, Keys: true, systemFile: inCLI},
	{Version: "1.2.0", Commit: "d342b91", Layout: 1, Fleet: true, Ledger: true, Keys: true, Ends: true, systemFile: inCLI},
	{Version: "1.3.0", Commit: "3f57808", Layout: 1, Fleet: true, Ledger: true, Keys: true, Ends: true, systemFile: inCLI},
	{Version: "1.4.0", Commit: "6245403", Layout: 1, Fleet: true, Ledger: true, Keys: true, Ends: true, systemFile: inCLI},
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

// WithKeys returns the releases that can hold several keys, and have the other features of 1.1.0.
func WithKeys() []Release {
	return slices.DeleteFunc(Sharing(), func(r Release) bool { return !r.Keys })
}

// WithEnds returns the releases that count a job that ends without its lease, and have the other features of 1.2.0.
func WithEnds() []Release {
	return slices.DeleteFunc(Sharing(), func(r Release) bool { return !r.Ends })
}

// Built is a release that is ready to run.
type Built struct {
	Source  string // a folder with its files
	Program string // as its own Makefile builds it, except that it does not read the host's config file
}

// programPath has a folder that changes with the way in which the programs are built. The file must be called lockrun, or the
// lines that it converts would not be recognised.
const programPath = "sandboxed/lockrun"

// Built returns what Build has left in the cache.
func (r Release) Built() (Built, error) {
	program, err := r.Cached(programPath, func(string) error {
		return errors.New("the earlier releases are missing here: run make ci-needs")
	})
	if err != nil {
		return Built{}, err
	}

	source, err := r.source()
	return Built{Source: source, Program: program}, err
}

// Build downloads the release's modules, and builds it. Nothing else here uses the network.
func (r Release) Build() error {
	source, err := r.source()
	if err != nil {
		return err
	}
	if _, err := run(source, "go", "mod", "download"); err != nil {
		return err
	}

	_, err = r.Cached(programPath, func(to string) error {
		fmt.Println("building for the tests: release", r.Commit)

		flags := fmt.Sprintf("LDFLAGS=-s -w -X main.version=%s -X %s=%s", r.Commit, r.systemFile, sandbox.NoSystemFile)
		if _, err := run(source, "env", "MAKEFLAGS=", "make", "build", "OUT=lockrun", flags); err != nil {
			return fmt.Errorf("cannot build release %s: %w", r.Commit, err)
		}
		return os.Rename(filepath.Join(source, "lockrun"), to)
	})
	return err
}

// source returns a folder with the release's files.
func (r Release) source() (string, error) {
	return r.Cached("source", func(to string) error {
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

// Cached returns the path of a file or folder that belongs to the release. If it is missing, one process at a time calls create.
func (r Release) Cached(name string, create func(path string) error) (string, error) {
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
