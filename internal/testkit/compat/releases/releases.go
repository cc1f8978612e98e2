// Package releases lists lockrun's releases, and builds them from the git history for tests and
// benchmarks.
//
// The working directory must be inside the repository. Sources and binaries are kept in the user's
// cache directory.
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

// Release describes a published version of lockrun.
type Release struct {
	Version string
	Commit  string

	systemFile string // the Go variable that holds the path of the system config file
}

const (
	inConfig = Module + "/internal/config.SystemFile"
	inCLI    = Module + "/internal/cli/config.SystemFile"
)

// All lists the releases that changed what lockrun stores, oldest first, and then the latest
// release. A new release replaces the last entry, unless that entry changed what lockrun stores.
var All = []Release{
	{"0.1.0", "73b7790", "main.systemConfig"}, // layout 0
	{"0.2.0", "388f6f7", inConfig},            // layout 1
	{"0.3.0", "ee1233c", inConfig},            // ranges of ticks and the queue
	{"1.0.0", "217808a", inConfig},            // the ledger of ticks, shared pauses and hosts
	{"1.1.0", "06c17a6", inCLI},               // additional keys and lock delays
	{"1.3.0", "3f57808", inCLI},               // results of jobs that end without a lease
	{"1.4.0", "6245403", inCLI},               // output snapshots and unresolved runs
	{"1.5.0", "e47d0d4", inConfig},            // duplicates in a record's reason
	{"1.6.0", "c79114a", inConfig},            // notes of acknowledged duplicates and last attempts
	{"1.7.0", "683fc9a", inConfig},            // awaited queues
	{"1.8.0", "544dcf6", inConfig},            // the grace of a lease
	{"1.9.0", "8b5a37b", inConfig},            // expected schedules
	{"1.10.0", "80af1d0", inConfig},           // remembered schedules
	{"1.11.0", "14639d2", inConfig},           // the holder that a twin refused
	{"1.11.1", "5724687", inConfig},           // the latest release; it stores nothing new
}

// Latest returns the newest release, the only one whose hosts may share a store with this build.
func Latest() Release { return All[len(All)-1] }

// OfLayout1 returns the releases whose data this build reads without a migration.
func OfLayout1() []Release { return All[1:] }

// Since returns the release with the given version and those after it.
func Since(version string) []Release {
	return All[slices.IndexFunc(All, func(r Release) bool { return r.Version == version }):]
}

// AtLeast reports whether r is the release with the given version, or a later one.
func (r Release) AtLeast(version string) bool { return slices.Contains(Since(version), r) }

// Built is a release that is ready to run.
type Built struct {
	Source  string // the source directory, with the module path changed to Module
	Program string // the binary, built by its own Makefile but ignoring the system config file
}

// programPath is the binary's path in a release's cache directory. Change the directory name
// whenever the build method changes. The file must be named lockrun, or the crontab lines that it
// converts would not be recognised.
const programPath = "sandboxed/lockrun"

// Built returns the cached result of [Release.Build], or an error if there is none.
func (r Release) Built() (Built, error) {
	program, err := r.cached(programPath, func(string) error {
		return errors.New("the earlier releases are missing here: run make ci-needs")
	})
	if err != nil {
		return Built{}, err
	}

	source, err := r.source()
	return Built{Source: source, Program: program}, err
}

// Build downloads the release's modules, and builds it. No other function in this package uses the
// network.
func (r Release) Build() error {
	source, err := r.source()
	if err != nil {
		return err
	}
	if _, err := run(source, "go", "mod", "download"); err != nil {
		return err
	}

	_, err = r.cached(programPath, func(to string) error {
		fmt.Println("building for the tests: release", r.Commit)

		flags := fmt.Sprintf("LDFLAGS=-s -w -X main.version=%s -X %s=%s", r.Commit, r.systemFile, sandbox.NoSystemFile)
		if _, err := run(source, "env", "MAKEFLAGS=", "make", "build", "OUT=lockrun", flags); err != nil {
			return fmt.Errorf("cannot build release %s: %w", r.Commit, err)
		}
		return os.Rename(filepath.Join(source, "lockrun"), to)
	})
	return err
}

// source returns a directory with the release's source code, extracting it from git on first use.
func (r Release) source() (string, error) {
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
		if _, err := run(to, "tar", "-xf", archive); err != nil {
			return err
		}
		return setModulePath(to, Module)
	})
}

// cached returns the path of a file or directory in the release's cache. If the path does not
// exist, cached calls create, under a file lock that excludes other processes.
func (r Release) cached(name string, create func(path string) error) (string, error) {
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", err
	}
	path := filepath.Join(cache, "lockrun-releases", Module, r.Commit, name)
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
