package main

import (
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"time"
)

var giteaCases = []testCase{
	{"github-actions.yml: two repositories deploy in turn, and keep their exit codes", deploymentsInTurn},
	{"github-actions.yml: a job that is cancelled in the queue never deploys", cancelledWaiter},
	{"github-actions.yml: a cancellation kills the command and frees the lock", cancelledCommand},
	{"github-actions-steps.yml: a failed run id runs again, until it succeeds", failedSteps},
	{"github-actions-steps.yml: a cancelled job is not a success", cancelledSteps},
	{"github-actions-steps.yml: a cancelled step that survives as root keeps the lock", cancelledRootStep},
	{"github-actions-steps.yml: a lock that could not be released expires", unreleasedLock},
}

const (
	commandWorkflow, commandKey = "github-actions.yml", "deploy-production"
	stepsWorkflow, stepsKey     = "github-actions-steps.yml", "staging"
)

// awaitRecord waits until key is free, and checks its newest record.
func (t *trial) awaitRecord(key, part string) {
	await("the lock is free", func() bool { return t.isFree(key) })
	wantText(t.lockrun("history", "--json", "--limit", "1", key).must(), part)
}

func (t *trial) awaitWaiters(key string, want bool) {
	await("the queue changes", func() bool {
		return strings.Contains(t.lockrun("status", "--json", key).output, `"waiters":1`) == want
	})
}

func deploymentsInTurn(t *trial) {
	first := t.startWorkflow("first", commandWorkflow, t.store())
	j := t.nextJob()
	second := t.startWorkflow("second", commandWorkflow, t.store())
	t.awaitWaiters(commandKey, true)

	j.exit(0)
	first.awaitConclusion("success")

	t.nextJob().exit(3)
	second.awaitConclusion("failure")
	t.awaitRecord(commandKey, `"exit_code":3,`)
}

func cancelledWaiter(t *trial) {
	token := strings.TrimSpace(t.lockrun("acquire", "--key", commandKey, "--ttl", "1h").must())
	w := t.startWorkflow("app", commandWorkflow, t.store())
	t.awaitWaiters(commandKey, true)

	w.cancel()
	t.awaitWaiters(commandKey, false)

	t.lockrun("release", "--key", commandKey, "--token", token).must()
	t.lockrun("run", "--key", commandKey, "--wait", "1m", "--", "true").must()
	t.wantNoNewJob()
}

func cancelledCommand(t *trial) {
	w := t.startWorkflow("app", commandWorkflow, t.store())
	j := t.nextJob()

	w.cancel()
	j.awaitEnd()
	t.awaitRecord(commandKey, `"outcome":"crashed"`)
}

func failedSteps(t *trial) {
	withRunID := []string{"    steps:", "    env: {LOCKRUN_RUN_ID: v42}\n    steps:"}

	w := t.startWorkflow("first", stepsWorkflow, t.store(), withRunID...)
	t.nextJob().exit(3)
	w.awaitConclusion("failure")
	t.awaitRecord(stepsKey, `"exit_code":1,`)

	w = t.startWorkflow("second", stepsWorkflow, t.store(), withRunID...)
	t.nextJob().exit(0)
	w.awaitConclusion("success")
	t.awaitRecord(stepsKey, `"outcome":"succeeded"`)
}

func cancelledSteps(t *trial) {
	w := t.startWorkflow("app", stepsWorkflow, t.store())
	j := t.nextJob()

	w.cancel()
	j.awaitEnd()
	t.awaitRecord(stepsKey, `"exit_code":130,`)
}

// cancelledRootStep has a runner of its own, because the step's process would also keep the locks
// of the runner's other jobs. A setuid copy of setpriv stands in for sudo.
func cancelledRootStep(t *trial) {
	const sudo = "/usr/local/bin/as-root"
	try("install", "-m", "4755", "/usr/bin/setpriv", sudo).must()
	startRunner("unprivileged", "nobody")

	w := t.startWorkflow("app", stepsWorkflow, t.store(), "ubuntu-latest", "unprivileged", "run: ./deploy", "run: |\n          >/dev/null 2>&1 "+sudo+" --reuid=0 ./deploy")
	j := t.nextJob()

	var renewer struct{ PID int }
	check(json.NewDecoder(strings.NewReader(t.lockrun("status", "--json", stepsKey).must())).Decode(&renewer))

	w.cancel()
	await("the post step has stopped the renewer or released the lock", func() bool {
		commandLine, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", renewer.PID)) // missing or empty after the exit
		return len(commandLine) == 0
	})
	if t.isFree(stepsKey) {
		fail("the lock was released while the step's process was running")
	}
	j.exit(0)
}

// unreleasedLock restarts the store well within the TTL, so that a surviving renewer would keep the
// lease.
func unreleasedLock(t *trial) {
	const ttl = 90 * time.Second

	s := startOwnRedis(t)
	store := strings.Replace(s.url, "@", ":"+firstPassword+"@", 1)
	status := func() int { return try("lockrun", "status", "-b", store, stepsKey).code }

	w := t.startWorkflow("app", stepsWorkflow, store, "ttl: 10m", "ttl: "+ttl.String())
	j := t.nextJob()
	s.stop()
	j.exit(0)
	w.awaitConclusion("failure")
	wantText(w.log(), "cannot release the lock")

	s.start()
	if status() != 0 {
		fail("the lease expired during the outage, so the test is inconclusive")
	}
	awaitWithin(ttl, "the lease expires", func() bool { return status() == 1 })
}
