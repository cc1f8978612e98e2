package main

import (
	"fmt"
	"math/rand/v2"
	"sync"
	"time"
)

// An operator unlocks a run whose command has exited and left a worker, while a second run waits
// for the key. The worker holds the job's claims, so the second job overlaps it unless the unlock
// ends it.

const unlockWorker = "unlock-worker" // the kind of fault, and the prefix of its keys

// newUnlockedWorker returns the plan of the run that is unlocked. With frequent heartbeats, the
// holder notices the unlock before it finds the stop request.
func newUnlockedWorker(worker, n int, r *rand.Rand) plan {
	return plan{
		key: fmt.Sprintf("%s-%d-%d", unlockWorker, worker, n), host: worker, slots: 1, ttl: time.Minute, mode: "worker",
		options: []string{"--heartbeat", []string{"50ms", "20s"}[r.IntN(2)]},
		fault:   runFault{kind: unlockWorker, after: between(r, 0, 500*time.Millisecond)},
	}
}

// unlockWorker unlocks r, and returns when the waiting run has exited. In a mixed fleet, that run
// uses the previous release.
func (tr *trial) unlockWorker(r *run) {
	var successor sync.WaitGroup
	defer successor.Wait()

	successor.Go(func() {
		tr.contend(plan{key: r.key, host: r.host, older: tr.older, slots: 1, ttl: r.ttl, wait: 10 * time.Second, mode: "plain", work: 20 * time.Millisecond})
	})
	tr.runCommand("unlock", r.key, "--token", fmt.Sprint(r.job.token))
}
