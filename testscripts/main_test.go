// Package testscripts tests lockrun from outside: it builds the program once, and each script in scripts/ is one behaviour that a
// user may rely on.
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
	"github.com/lockrun/lockrun/internal/testkit/tier"
)

// binDir holds the program and the helpers that scripts find in PATH; repo is the module's folder.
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
		_ = p.Value.Set("8") // they wait most of the time, and the one with cron for up to a minute
	}
	code, err := withProgram(func() int { return sandbox.Run(m.Run) })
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
	// Others than root have to reach the program too.
	if err := os.Chmod(dir, 0o755); err != nil {
		return 0, err
	}
	return run(), nil
}

// runMake makes a target that writes or reads the program at this path.
func runMake(program string, args ...string) error {
	out, err := exec.Command("make", append([]string{"-s", "-C", repo, "OUT=" + program}, args...)...).CombinedOutput()
	if err != nil {
		return fmt.Errorf("make %v: %w: %s", args, err, out)
	}
	return nil
}

var buildReleased = sync.OnceValue(func() error { return runMake(filepath.Join(binDir, "released", "lockrun"), "build") })

// released returns lockrun exactly as make builds it. That binary reads /etc/lockrun, so run it only
// with a private /etc. It is a second build, so the caller belongs in the tier Tools.
func released(t *testing.T) string {
	t.Helper()
	need(t, "make", "musl-gcc")
	check(t, buildReleased())
	return filepath.Join(binDir, "released", "lockrun")
}

// check ends the test if its setup has failed.
func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
