package testscripts

import (
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/holder"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

// TestReadmeCrontabLines runs each line as it stands. TestUnderCron runs them under cron itself.
func TestReadmeCrontabLines(t *testing.T) {
	t.Parallel()
	forEachReadmeLine(t, map[string]func(*readmeFleet, readmeLine){
		"success":   (*readmeFleet).testSuccess,
		"failure":   (*readmeFleet).testFailure,
		"skip":      (*readmeFleet).testSkip,
		"shutdown":  (*readmeFleet).testShutdown,
		"dead host": (*readmeFleet).testDeadHost,
	})
}

func (f *readmeFleet) testSuccess(line readmeLine) {
	f.exitWith(0)
	f.start(f.web1, line).wants(0).silent()
	f.start(f.web2, line).wants(76).silent()

	f.wants(line, 1, "new")
	f.web2.bash(readmeCommand(f.t, "lockrun check")).wants(0)
}

func (f *readmeFleet) testFailure(line readmeLine) {
	f.exitWith(3)
	f.start(f.web1, line).wants(3)
	f.wants(line, 1, "old")
	f.web2.bash(readmeCommand(f.t, "lockrun check")).wants(1)

	f.exitWith(0)
	f.start(f.web2, line).wants(0)
	f.wants(line, 2, "new")
}

func (f *readmeFleet) testSkip(line readmeLine) {
	job := f.startJob(f.web1, line)
	f.start(f.web2, line).wants(75).silent()
	f.wants(line, 1, "old")

	f.exitWith(0)
	job.wants(0).silent()
	f.wants(line, 1, "new")
}

func (f *readmeFleet) testShutdown(line readmeLine) {
	job := f.startJob(f.web1, line)
	job.signal(syscall.SIGTERM)
	job.wants(143)
	f.wants(line, 1, "old")

	f.exitWith(0)
	f.start(f.web2, line).wants(0)
	f.wants(line, 2, "new")
}

// The line has no standby, so nothing restarts the job, whose work may continue on another host.
func (f *readmeFleet) testDeadHost(line readmeLine) {
	killTree(f.startJob(f.web1, line).cmd.Process.Pid)

	f.start(f.web2, line).wants(75)
	f.wants(line, 1, "old")

	if left, _ := f.status(line.value(f.t, "--key"))["expires_in_s"].(float64); left <= 0 || left > 10*60 {
		f.t.Errorf("the dead host keeps the lock for %v seconds, want up to ten minutes", left)
	}
}

// The worst outage begins just before a renewal. The test calculates how long it may last, and
// restarts the store without that delay.
func TestReadmeCrontabLinesSurviveAnOutage(t *testing.T) {
	t.Parallel()
	promised := firstMatch(t, readRepo(t, "README.md"), "With `--ttl (\\S+)`, a running job survives a store outage of four minutes")

	for _, line := range readmeLines(t) {
		if got := line.value(t, "--ttl"); got != promised {
			t.Errorf("the text explains --ttl %s, but a line has %s", promised, got)
		}

		redis := startReadmeStore(t)
		f := newReadmeFleet(t, redis)
		job := f.startJob(f.web1, line)
		redis.Kill()
		redis.Restart()

		f.exitWith(0)
		job.wants(0).silent()
		f.start(f.web2, line).wants(76)
		f.wants(line, 1, "new")
	}

	timing := holder.NewTiming(backends.Grant{TTL: testutil.Must(time.ParseDuration(promised))}, holder.Options{})
	if longest := timing.Deadlines(0).Stop - timing.Heartbeat; longest < 4*time.Minute {
		t.Errorf("a job survives an outage of only %v", longest)
	}
}

func TestReadmeSetup(t *testing.T) {
	t.Parallel()
	f := newReadmeFleet(t, startReadmeStore(t))

	f.web1.bash(readmeCommand(t, "lockrun init")).wants(0)
	for _, h := range []*host{f.web1, f.web2} {
		h.bash(readmeCommand(t, "lockrun doctor")).wants(0)
	}
}

func TestReadmeCheckAcceptsOnlyAMarkedLocalJob(t *testing.T) {
	t.Parallel()
	h := newReadmeFleet(t, startReadmeStore(t)).web1
	check := blocksOf(t, "README.md", "shell after=prefixed")[0]
	marker := firstMatch(t, readRepo(t, "README.md"), "omit lockrun, and write `(.*?)` above its line")

	const local = "0 4 * * * certbot renew\n"
	lines := withTestBinary(strings.Join(blocksOf(t, "README.md", "crontab"), ""))

	testutil.WriteFile(t, h.file("installed"), lines+local, 0o600)
	h.bash(check).wants(1)

	testutil.WriteFile(t, h.file("installed"), lines+marker+"\n"+local, 0o600)
	h.bash(check).wants(0).silent()
}
