// Package testscripts contains lockrun's end-to-end tests, which run against a binary that TestMain
// builds. Each script in scripts/ tests one behaviour that users can rely on.
package testscripts

import (
	"flag"
	"fmt"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"

	"github.com/lockrun/lockrun/internal/testkit/sandbox"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
	"github.com/lockrun/lockrun/internal/testkit/tier"
)

// binDir contains the lockrun binary and the helpers in the scripts' PATH. repo is the module's
// root directory.
var binDir, repo string

func TestMain(m *testing.M) {
	if os.Args[0] == adopterName {
		adopt(os.Args[1], os.Args[2:])
		return
	}
	if os.Args[0] == callerName {
		callJob(os.Args[1:])
		return
	}

	flag.Parse()
	if err := tier.Restrict(); err != nil {
		log.Fatal(err)
	}
	if p := flag.Lookup("test.parallel"); p.Value.String() == p.DefValue {
		// The tests spend most of their time waiting, TestUnderCron for up to a minute.
		_ = p.Value.Set("8")
	}
	code, err := withProgram(func() int { return sandbox.Run(m.Run) })
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		code = 1
	}
	os.Exit(code)
}

// withProgram builds lockrun in a temporary directory, calls run, and removes the directory.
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
	if os.Getenv("GOCOVERDIR") != "" {
		os.Setenv("GOFLAGS", os.Getenv("GOFLAGS")+" -cover")
	}
	// make mutate sets OVERLAY.
	if err := sandbox.Build(repo, filepath.Join(dir, "lockrun"), os.Getenv("OVERLAY")); err != nil {
		return 0, err
	}
	if err := os.Symlink(filepath.Join(repo, "testscripts", "probe.sh"), filepath.Join(dir, "probe.sh")); err != nil {
		return 0, err
	}
	// Some tests run the binary as a non-root user.
	if err := os.Chmod(dir, 0o755); err != nil {
		return 0, err
	}
	return run(), nil
}

// runMake runs make with OUT, the path of the lockrun binary, set to program.
func runMake(program string, args ...string) error {
	out, err := exec.Command("make", append([]string{"-s", "-C", repo, "OUT=" + program}, args...)...).CombinedOutput()
	if err != nil {
		return fmt.Errorf("make %v: %w: %s", args, err, out)
	}
	return nil
}

var buildReleased = sync.OnceValue(func() error { return runMake(filepath.Join(binDir, "released", "lockrun"), "build") })

// releaseBinary returns the path of lockrun as built by "make build". That binary reads
// /etc/lockrun, so run it only with a private /etc. Callers belong in tier.Tools, because the
// additional build is slow.
func releaseBinary(t *testing.T) string {
	t.Helper()
	need(t, "make", "musl-gcc")
	testutil.Check(t, buildReleased())
	return filepath.Join(binDir, "released", "lockrun")
}
