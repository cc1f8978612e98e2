package main

import (
	"fmt"
	"os/exec"
	"path/filepath"

	"github.com/lockrun/lockrun/internal/testkit/compat/releases"
	"github.com/lockrun/lockrun/internal/testkit/sandbox"
)

// builder makes the programs that take part.
type builder struct {
	source string // folder of lockrun's main package
	dir    string // where programs go
}

// buildLockrun builds lockrun with the files of the overlay.
func (b *builder) buildLockrun(overlay string) (string, error) {
	to := filepath.Join(b.dir, "lockrun")
	return to, sandbox.Build(b.source, to, overlay)
}

// buildJob builds the job. It is a program of its own because it has to start quickly.
func (b *builder) buildJob() (string, error) {
	to := filepath.Join(b.dir, "job")
	return to, b.run("go", "build", "-o", to, "./internal/testkit/torture/job")
}

// release is an earlier lockrun. The zero value stands for today's.
type release struct {
	program string
	commit  string
	basic   bool // it lacks the features for a fleet
	hasty   bool // it repeats an attempt without waiting for a late report
	wary    bool // it may skip a new key after an outage
}

// earlierReleases returns those that can share a store with today's lockrun.
func earlierReleases() (all []release, err error) {
	for _, r := range releases.Sharing() {
		built, err := r.Built()
		if err != nil {
			return nil, err
		}
		all = append(all, release{program: built.Program, commit: r.Commit, basic: !r.Fleet, hasty: !r.Keys, wary: !r.Ends})
	}
	return all, nil
}

func (b *builder) run(program string, args ...string) error {
	cmd := exec.Command(program, args...)
	cmd.Dir = b.source
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%v: %w: %s", cmd, err, out)
	}
	return nil
}
