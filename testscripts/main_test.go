// Package testscripts tests lockrun from outside: make builds the program once, and each script in scripts/ is one behaviour that a
// user may rely on.
package testscripts

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// binDir holds the program and the helpers that scripts find in PATH; repo is the module's folder.
var binDir, repo string

func TestMain(m *testing.M) {
	flag.Parse()
	if p := flag.Lookup("test.parallel"); p.Value.String() == p.DefValue {
		_ = p.Value.Set("8") // they wait most of the time, and the one with cron for up to a minute
	}
	code, err := withProgram(m.Run)
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		code = 1
	}
	os.Exit(code)
}

// withProgram builds lockrun, runs the tests and takes it away again.
func withProgram(run func() int) (int, error) {
	dir, err := os.MkdirTemp("", "lockrun-bin")
	if err != nil {
		return 0, err
	}
	defer os.RemoveAll(dir)
	binDir = dir
	if repo, err = filepath.Abs(".."); err != nil {
		return 0, err
	}
	var how []string
	if os.Getenv("GOCOVERDIR") != "" {
		how = []string{"GOFLAGS=-trimpath -tags=$(TAGS) -cover"}
	}
	if err := build(filepath.Join(dir, "lockrun"), how...); err != nil {
		return 0, err
	}
	if err := os.Symlink(filepath.Join(repo, "testscripts", "probe.sh"), filepath.Join(dir, "probe.sh")); err != nil {
		return 0, err
	}
	// Others than root have to reach the program too.
	if err := os.Chmod(dir, 0o755); err != nil {
		return 0, err
	}
	return run(), nil
}

// build makes the program as its users get it.
func build(to string, how ...string) error {
	out, err := exec.Command("make", append([]string{"-s", "-C", repo, "OUT=" + to}, how...)...).CombinedOutput()
	if err != nil {
		return fmt.Errorf("make build: %w: %s", err, out)
	}
	return nil
}

// check ends the test if its setup has failed.
func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
