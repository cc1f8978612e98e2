package main

import (
	"fmt"
	"strings"
	"time"
)

var systemdCases = []testCase{
	{"the timer runs a tick once on two hosts", timerRunsOnce},
	{"a stopped unit shuts its job down, and frees the key", stoppedUnit},
	{"a unit keeps the key for a background worker, until it is stopped", unitWithWorker},
	{"a unit repeats its release after a short outage", func(t *trial) { unitAfterOutage(t, "%s") }},
	{"a unit's script repeats its release after a short outage", func(t *trial) { unitAfterOutage(t, "/bin/sh -c '%s; exit'") }},
	{"a unit's nested script repeats its release after a short outage", func(t *trial) { unitAfterOutage(t, nestedScript) }},
	{"a unit repeats its release for only a minute", func(t *trial) { unitWithoutStore(t, false) }},
	{"a unit repeats its release until it is stopped", func(t *trial) { unitWithoutStore(t, true) }},
	{"after kill -9 of a unit's lockrun, the guard frees the key", killedUnit},
	{"lockrun survives a system call filter", filteredLockrun},
	{"the guard survives a system call filter", filteredGuard},
	{"a job runs although its unit forbids memory files", unitWithoutMemoryFiles},
	{"a stopped service hands over", func(t *trial) { stoppedService(t, false) }},
	{"a stopped service hands over, also after MAINPID=", func(t *trial) { stoppedService(t, true) }},
	{"a service hands over after kill -9", killedService},
	{"a service that hangs hands over", hangingService},
	{"the standby takes over from a dead host", deadHost},
	{"a standby of Type=exec finishes booting", standbyBoots},
	{"the catch-up and web page units work", otherUnits},
}

const (
	reconcileUnit = "order-reconcile.service"
	relayUnit     = "order-relay.service"

	// handoverLimit is less than the minimum remaining time of the relay's lease, which is its TTL
	// of 30 s minus one heartbeat. A handover within this limit cannot have waited for the lease to
	// expire.
	handoverLimit = 19 * time.Second

	// restOfOutage is how long a store stays down after lockrun's own release has failed, which
	// gives a unit or container that does not wait the time to end.
	restOfOutage = 7 * time.Second
)

func timerRunsOnce(t *trial) {
	hosts := []*host{t.newHost("a").enable("order-reconcile.timer").boot(), t.newHost("b").enable("order-reconcile.timer").boot()}

	// Ignore ticks that fired before both hosts had booted.
	booted := time.Now()
	j := t.nextJob()
	for tickOf(j).Before(booted) {
		j.exit(0)
		j = t.nextJob()
	}

	if tickOf(j).After(time.Now()) || j.UID == 0 {
		fail("the job runs for a future tick, or as root: %+v", j.greeting)
	}
	j.exit(0)

	await("the other host skips", func() bool { return strings.Contains(t.history(j.Key, "skipped,done"), j.RunID) })
	for _, h := range hosts {
		wantText(h.awaitEnd(reconcileUnit), "success")
	}
	t.wantNoNewJob()
}

func tickOf(j *job) time.Time {
	tick, err := time.Parse(time.RFC3339, j.RunID)
	check(err)

	return tick
}

func startReconciling(t *trial) (*host, *job) {
	h := t.newHost("a").boot()
	h.sh("systemctl start --no-block " + reconcileUnit).must()

	return h, t.nextJob()
}

func stoppedUnit(t *trial) {
	h, j := startReconciling(t)

	j.oblige()
	t.stopReconciling(h, j)
}

// stopReconciling stops the unit, and checks that its tick is unfinished but the unit has not failed.
func (t *trial) stopReconciling(h *host, j *job) {
	h.sh("systemctl stop " + reconcileUnit).must()
	j.awaitShutdown()

	wantText(t.history(j.Key, "failed"), `"signal":"TERM"`)
	wantText(h.awaitEnd(reconcileUnit), "success")
	if !t.isFree(j.Key) {
		fail("the key is still held")
	}
}

func unitWithWorker(t *trial) {
	h := t.newHost("a")
	h.put(unitDir+reconcileUnit, example("systemd/"+reconcileUnit, "-- /usr/local/bin/order-reconcile", "-v -c '/usr/local/bin/order-reconcile &'"))
	h.boot().sh("systemctl start --no-block " + reconcileUnit).must()
	j := t.nextJob()

	await("lockrun waits for the worker", func() bool { return strings.Contains(h.sh("journalctl -q").output, `waiting for "order-reconcile"`) })
	t.stopReconciling(h, j)
}

// nestedScript runs a command as a grandchild of the unit's main process.
const nestedScript = "/bin/sh -c '(%s; exit); exit'"

// endUnitDuringOutage runs a unit whose own store is down when the job ends, and returns once
// lockrun's release has failed. execStart is the unit's command, with %s for lockrun's line.
func endUnitDuringOutage(t *trial, execStart string) (*host, *server) {
	store := startOpenRedis(t)

	h := t.newHost("a")
	line := "ExecStart=" + fmt.Sprintf(execStart, "lockrun -b "+store.url+" --key k --ttl 45m -- /usr/local/bin/order-reconcile") + "\n#"
	h.put(unitDir+reconcileUnit, example("systemd/"+reconcileUnit, "ExecStart=", line))
	h.boot().sh("systemctl start --no-block " + reconcileUnit).must()
	j := t.nextJob()

	store.stop()
	j.exit(0)
	await("the release fails", func() bool { return strings.Contains(h.sh("journalctl -q").output, "cannot release the lock") })

	return h, store
}

func unitAfterOutage(t *trial, execStart string) {
	h, store := endUnitDuringOutage(t, execStart)
	time.Sleep(restOfOutage)
	store.start()

	wantText(h.awaitEnd(reconcileUnit), "success")
	store.wantReleased("k")
}

func unitWithoutStore(t *trial, stopped bool) {
	h, _ := endUnitDuringOutage(t, "%s")

	limit := 90 * time.Second
	if stopped {
		h.sh("systemctl stop --no-block " + reconcileUnit).must()
		limit = 20 * time.Second
	}

	awaitWithin(limit, "the unit ends", func() bool { return h.show(reconcileUnit, "ActiveState") == "inactive" })
	wantText(h.awaitEnd(reconcileUnit), "success") // after TimeoutStopSec, the result would be timeout
}

func killedUnit(t *trial) {
	h, j := startReconciling(t)

	h.sh("kill -9 " + h.show(reconcileUnit, "MainPID")).must()
	j.awaitEnd()

	awaitWithin(time.Minute, "the key is free, long before its TTL of 3 minutes", func() bool { return t.isFree(j.Key) })
}

// newFilteredHost boots a host whose reconcile unit has the given system call filter, the setting
// that the manual advises for filters, and edits.
func newFilteredHost(t *trial, filter string, edits ...string) *host {
	advice := documented("docs/systemd.md", "`SystemCallFilter=`.*? Add `(.*?)`")

	h := t.newHost("a")
	h.put(unitDir+reconcileUnit, example("systemd/"+reconcileUnit, edits...))
	h.put(unitDir+reconcileUnit+".d/filter.conf", "[Service]\nSystemCallFilter="+filter+"\n"+advice+"\n")

	return h.boot()
}

// filteredLockrun denies fchown, which --keep-output calls unless the output is a socket, as the
// journal is.
func filteredLockrun(t *trial) {
	h := newFilteredHost(t, "~@privileged", "-- /usr/local/bin/order-reconcile", "--keep-output 1KB -- echo reconciled\nStandardOutput=null")

	h.sh("systemctl start " + reconcileUnit).must()
	wantText(t.history("order-reconcile", "succeeded"), h.name)
}

// filteredGuard denies setpriority, which the guard calls when it starts. Only the guard can kill
// the job of a frozen lockrun.
func filteredGuard(t *trial) {
	h := newFilteredHost(t, "~@resources", "--ttl 3m --grace 20s", "--ttl 30s")
	h.sh("systemctl start --no-block " + reconcileUnit).must()
	j := t.nextJob()

	h.sh("kill -STOP " + h.show(reconcileUnit, "MainPID")).must()
	await("the lease expires", func() bool { return t.isFree(j.Key) })
	if j.isAlive() {
		fail("the job outlived its lease")
	}
}

// unitWithoutMemoryFiles omits the setting that the manual advises, so the filter kills a process
// that creates a memory file.
func unitWithoutMemoryFiles(t *trial) {
	h := t.newHost("a")
	h.put(unitDir+reconcileUnit, example("systemd/"+reconcileUnit, "ExecStart=",
		"SystemCallFilter=~memfd_create\nExecStart=lockrun -b prod --key k -- echo reconciled\n#"))

	h.boot().sh("systemctl start " + reconcileUnit).must()
	wantText(t.history("k", "succeeded"), h.name)
}

// startRelays starts the relay service on two hosts, and returns once the second host is waiting as
// the standby.
func startRelays(t *trial) (active *host, j *job, standby *host) {
	active = t.newHost("a").enable(relayUnit).boot()
	j = t.nextJob()
	await("the service is active", func() bool { return active.show(relayUnit, "ActiveState") == "active" })

	standby = t.newHost("b").enable(relayUnit).boot()
	t.awaitWaiter(j.Key)

	return active, j, standby
}

func (t *trial) awaitWaiter(key string) {
	await("the standby waits", func() bool { return strings.Contains(t.lockrun("status", "--json", key).output, `"waiters":1`) })
}

func (t *trial) wantTakeoverBy(standby *host, limit time.Duration) {
	if j := t.nextJobWithin(limit); j.Host != standby.name {
		fail("the service was taken over by %s", j.Host)
	}
	await("the standby is active", func() bool { return standby.show(relayUnit, "ActiveState") == "active" })
}

func stoppedService(t *trial, sendsMainPID bool) {
	active, j, standby := startRelays(t)

	lockrun := active.show(relayUnit, "MainPID")
	if sendsMainPID {
		j.send(cmdMainPID)
		await("systemd has changed the unit's MainPID", func() bool { return active.show(relayUnit, "MainPID") != lockrun })
	}

	active.sh("systemctl stop " + relayUnit).must()
	j.awaitShutdown()

	t.wantTakeoverBy(standby, handoverLimit)
	wantText(active.awaitEnd(relayUnit), "success")
	wantText(t.history(j.Key, "failed"), `"exit_code":143`)
}

func killedService(t *trial) {
	active, _, standby := startRelays(t)

	active.sh("kill -9 " + active.show(relayUnit, "MainPID")).must()
	t.wantTakeoverBy(standby, handoverLimit)
}

func hangingService(t *trial) {
	_, j, standby := startRelays(t)

	j.send(cmdHang)
	j.awaitShutdown()
	t.wantTakeoverBy(standby, handoverLimit)
}

func deadHost(t *trial) {
	active, j, standby := startRelays(t)

	active.crash()
	t.wantTakeoverBy(standby, waitLimit)
	wantText(t.history(j.Key, "crashed"), active.name)
}

// standbyBoots verifies the comment in order-relay.service: a waiting standby keeps the system
// "starting" with Type=notify, but not with Type=exec.
func standbyBoots(t *trial) {
	_, j, standby := startRelays(t)
	wantText(standby.sh("systemctl is-system-running").output, "starting")

	h := t.newHost("c")
	h.put(unitDir+relayUnit, example("systemd/"+relayUnit, "\nType=notify", "\nType=exec", "\nWatchdogSec=30", ""))
	h.enable(relayUnit).boot()

	wantText(h.sh("systemctl is-system-running --wait").output, "running")
	if h.sh("lockrun status -b prod --mine "+j.Key).code != 1 {
		fail("status --mine did not exit 1 on the standby")
	}
}

func otherUnits(t *trial) {
	h := t.newHost("a").enable("lockrun-serve.service").enable("daily-report.timer").boot()

	h.sh("systemctl start daily-report.service").must()
	wantText(h.sh("cat /var/lib/daily-report/report-*.txt").must(), "the report for 20")

	await("the metrics include the job", func() bool {
		return strings.Contains(try("busybox", "wget", "-qO-", "http://127.0.0.1:9170/metrics").output, `key="daily-report"`)
	})
}
