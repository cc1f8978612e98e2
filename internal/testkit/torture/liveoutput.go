package main

import (
	"math/rand/v2"
	"os"
	"os/exec"
	"time"
)

// liveOutputWrapper prints a line for the snapshots, and then runs the job with descriptor 3 as its
// stdout. The job's reports must bypass lockrun's pipe, which would delay or lose them while
// lockrun is frozen or killed.
var liveOutputWrapper = []string{"/bin/sh", "-c", `echo "token $LOCKRUN_TOKEN"; exec "$0" "$@" >&3 3>&-`}

// bypassCapture connects the job's reports as liveOutputWrapper expects.
func bypassCapture(cmd *exec.Cmd, reports *os.File) {
	cmd.Stdout, cmd.ExtraFiles = nil, []*os.File{reports}
}

// contendWithLongJobs runs jobs that last long enough for a periodic snapshot. They have their own
// key, because they would starve the short jobs.
func (tr *trial) contendWithLongJobs(r *rand.Rand) {
	for tr.sleep(100 * time.Millisecond) {
		tr.contend(plan{
			key: "live-output", slots: 1, mode: "plain", liveOutput: true,
			ttl: 6 * time.Second, wait: 3 * time.Second, work: between(r, 10*time.Second, 13*time.Second),
		})
	}
}
