package main

import (
	"fmt"
	"os/exec"
	"path/filepath"

	"github.com/lockrun/lockrun/internal/testkit/compat/releases"
	"github.com/lockrun/lockrun/internal/testkit/sandbox"
)

// builder builds lockrun and the test job.
type builder struct {
	source string // directory of lockrun's main package
	dir    string // output directory
}

// buildLockrun builds lockrun with the files of the overlay.
func (b *builder) buildLockrun(overlay string) (string, error) {
	to := filepath.Join(b.dir, "lockrun")
	return to, sandbox.Build(b.source, to, overlay)
}

// buildJob builds the test job, which is a separate small program so that it starts quickly.
func (b *builder) buildJob() (string, error) {
	to := filepath.Join(b.dir, "job")
	return to, b.run("go", "build", "-o", to, "./internal/testkit/torture/job")
}

// previousRelease returns the binary of the release that may share a store with the current build.
func previousRelease() (string, error) {
	built, err := releases.Latest().Built()
	return built.Program, err
}

func (b *builder) run(program string, args ...string) error {
	cmd := exec.Command(program, args...)
	cmd.Dir = b.source
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%v: %w: %s", cmd, err, out)
	}
	return nil
}
