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

// release is an earlier version of lockrun. The zero value means the current build.
type release struct {
	program            string
	commit             string
	lacksFleet         bool // lacks the features of releases.Release.Fleet
	ignoresLateReports bool // may repeat a run id without waiting for a late result report
	skipsAfterOutage   bool // may skip a job with an unused key after an outage
}

// earlierReleases returns the releases that can share a store with the current build.
func earlierReleases() (all []release, err error) {
	for _, r := range releases.Sharing() {
		built, err := r.Built()
		if err != nil {
			return nil, err
		}
		all = append(all, release{program: built.Program, commit: r.Commit, lacksFleet: !r.Fleet, ignoresLateReports: !r.Keys, skipsAfterOutage: !r.Ends})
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
