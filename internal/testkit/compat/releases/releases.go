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

// Release describes a published version of lockrun and its features.
type Release struct {
	Version string
	Commit  string
	Layout  int  // storage format; releases with the same layout can share a store
	Fleet   bool // has the queue, tick ranges, stop, --standby and crontab
	Ledger  bool // has the tick ledger, shared pauses and hosts
	Keys    bool // has --with, --lock-delay, --pause-after, late reports and crontab --adopt
	Ends    bool // records jobs that end without a lease, warns of reruns, has crontab --to

	systemFile string // the Go variable that holds the path of the system config file
}

const (
	inConfig = Module + "/internal/config.SystemFile"
	inCLI    = Module + "/internal/cli/config.SystemFile"
)

// All lists the releases, oldest first. Add each new release here.
var All = []Release{
	{Version: "0.1.0", Commit: "73b7790", Layout: 0, systemFile: "main.systemConfig"},
	{Version: "0.2.0", Commit: "388f6f7", Layout: 1, systemFile: inConfig},
	{Version: "0.3.0", Commit: "ee1233c", Layout: 1, Fleet: true, systemFile: inConfig},
	{Version: "1.0.0", Commit: "217808a", Layout: 1, Fleet: true, Ledger: true, systemFile: inConfig},
	{Version: "1.1.0", Commit: "06c17a6", Layout: 1, Fleet: true, Ledger: true, Keys: true, systemFile: inCLI},
	{Version: "1.2.0", Commit: "d342b91", Layout: 1, Fleet: true, Ledger: true, Keys: true, Ends: true, systemFile: inCLI},
	{Version: "1.3.0", Commit: "3f57808", Layout: 1, Fleet: true, Ledger: true, Keys: true, Ends: true, systemFile: inCLI},
	{Version: "1.4.0", Commit: "6245403", Layout: 1, Fleet: true, Ledger: true, Keys: true, Ends: true, systemFile: inCLI},
	{Version: "1.4.1", Commit: "b2d0739", Layout: 1, Fleet: true, Ledger: true, Keys: true, Ends: true, systemFile: inConfig},
	{Version: "1.5.0", Commit: "e47d0d4", Layout: 1, Fleet: true, Ledger: true, Keys: true, Ends: true, systemFile: inConfig},
	{Version: "1.6.0", Commit: "c79114a", Layout: 1, Fleet: true, Ledger: true, Keys: true, Ends: true, systemFile: inConfig},
	{Version: "1.6.1", Commit: "059fd2f", Layout: 1, Fleet: true, Ledger: true, Keys: true, Ends: true, systemFile: inConfig},
	{Version: "1.7.0", Commit: "683fc9a", Layout: 1, Fleet: true, Ledger: true, Keys: true, Ends: true, systemFile: inConfig},
	{Version: "1.7.1", Commit: "e3b2a40", Layout: 1, Fleet: true, Ledger: true, Keys: true, Ends: true, systemFile: inConfig},
	{Version: "1.7.2", Commit: "6e78c3f", Layout: 1, Fleet: true, Ledger: true, Keys: true, Ends: true, systemFile: inConfig},
	{Version: "1.7.3", Commit: "d1e0431", Layout: 1, Fleet: true, Ledger: true, Keys: true, Ends: true, systemFile: inConfig},
	{Version: "1.7.4", Commit: "fc8cb9c", Layout: 1, Fleet: true, Ledger: true, Keys: true, Ends: true, systemFile: inConfig},
	{Version: "1.7.5", Commit: "41be2be", Layout: 1, Fleet: true, Ledger: true, Keys: true, Ends: true, systemFile: inConfig},
	{Version: "1.7.6", Commit: "e73b426", Layout: 1, Fleet: true, Ledger: true, Keys: true, Ends: true, systemFile: inConfig},
	{Version: "1.7.7", Commit: "8a1c249", Layout: 1, Fleet: true, Ledger: true, Keys: true, Ends: true, systemFile: inConfig},
	{Version: "1.7.8", Commit: "f62cb8a", Layout: 1, Fleet: true, Ledger: true, Keys: true, Ends: true, systemFile: inConfig},
	{Version: "1.7.9", Commit: "9bbe01c", Layout: 1, Fleet: true, Ledger: true, Keys: true, Ends: true, systemFile: inConfig},
	{Version: "1.7.10", Commit: "3054d4f", Layout: 1, Fleet: true, Ledger: true, Keys: true, Ends: true, systemFile: inConfig},
	{Version: "1.7.11", Commit: "6ccbae7", Layout: 1, Fleet: true, Ledger: true, Keys: true, Ends: true, systemFile: inConfig},
	{Version: "1.7.12", Commit: "f56a49c", Layout: 1, Fleet: true, Ledger: true, Keys: true, Ends: true, systemFile: inConfig},
}

// Latest returns the newest release.
func Latest() Release { return All[len(All)-1] }

// Sharing returns the releases that can share a store with the current version.
func Sharing() []Release {
	return slices.DeleteFunc(slices.Clone(All), func(r Release) bool { return r.Layout != Latest().Layout })
}

// Fleets returns the releases that have the features of [Release.Fleet].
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

// WithEnds returns the releases that record the result of a job that ends without its lease, and
// have the other features of 1.2.0.
func WithEnds() []Release {
	return slices.DeleteFunc(Sharing(), func(r Release) bool { return !r.Ends })
}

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
	program, err := r.Cached(programPath, func(string) error {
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

// source returns a directory with the release's source code, extracting it from git on first use.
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
		if _, err := run(to, "tar", "-xf", archive); err != nil {
			return err
		}
		return setModulePath(to, Module)
	})
}

// Cached returns the path of a file or directory in the release's cache. If the path does not
// exist, Cached calls create, under a file lock that excludes other processes.
func (r Release) Cached(name string, create func(path string) error) (string, error) {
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
