package testscripts

import (
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

// These are the first words of the rows of the README's table of options.
const (
	neverTwice = "must never start twice"
	restarts   = "should restart if its host dies"
	canHang    = "can hang"
	noOverlap  = "must not overlap another job"
)

var readmeRows = []string{neverTwice, restarts, canHang, noOverlap}

// readmeOptions returns the options that a row of the README's table says to add. The table leaves
// the value of --wait to the section that it links to.
func readmeOptions(t *testing.T, row string) string {
	t.Helper()
	cell := firstMatch(t, readRepo(t, "README.md"), `(?m)^\| `+row+`[^|]*\|(.*)\|$`)

	var options []string
	for _, option := range regexp.MustCompile("`(--\\S+ [^\\s`]+)`").FindAllStringSubmatch(cell, -1) {
		options = append(options, option[1])
	}
	if strings.Contains(cell, "[a limited `--wait`](docs/options.md#limit-the-wait-of-a-scheduled-job)") {
		options = append(options, "--wait "+firstMatch(t, readRepo(t, "docs/options.md"), "within two intervals of the job's schedule:\\*\\* `(.*?)`"))
	}
	return strings.Join(options, " ")
}

func TestReadmeOptionsAreAllTested(t *testing.T) {
	table := firstMatch(t, readRepo(t, "README.md"), `(?m)^\| If the job \|.*\n.*\n((?:\|.*\n)+)`)
	if strings.Count(table, "\n") != len(readmeRows) {
		t.Errorf("the tests cover %q, but the table is:\n%s", readmeRows, table)
	}
}

func TestReadmeOptions(t *testing.T) {
	t.Parallel()
	forEachReadmeLine(t, map[string]func(*readmeFleet, readmeLine){
		"no second start after a failure":       (*readmeFleet).testNoStartAfterFailure,
		"no second start after an interruption": (*readmeFleet).testNoStartAfterInterruption,
		"a second start after a change of time": (*readmeFleet).testStartAfterChangeOfTime,
		"a restart after the host dies":         (*readmeFleet).testRestart,
		"a job that hangs":                      (*readmeFleet).testHang,
		"no overlap with a job that succeeds":   func(f *readmeFleet, line readmeLine) { f.testNoOverlap(line, 0, "new") },
		"no overlap with a job that fails":      func(f *readmeFleet, line readmeLine) { f.testNoOverlap(line, 3, "old") },
	})
}

func (f *readmeFleet) testNoStartAfterFailure(line readmeLine) {
	line = line.with(readmeOptions(f.t, neverTwice))

	f.exitWith(3)
	f.start(f.web1, line).wants(3)
	f.start(f.web2, line).wants(75)
	f.wants(line, 1, "old")
}

// The work of a job that uses ssh or Docker outlives the interruption, so not even a standby may
// start the job again.
func (f *readmeFleet) testNoStartAfterInterruption(line readmeLine) {
	line = line.with(readmeOptions(f.t, neverTwice))

	job := f.startJob(f.web1, line)
	standby := f.start(f.web2, line.with(readmeOptions(f.t, restarts)))
	f.web2.await("the standby waits or gives up", func() bool {
		return standby.exited() || f.status(line.value(f.t, "--key"))["waiters"] == 1.0
	})

	job.signal(syscall.SIGTERM)
	job.wants(143)
	f.exitWith(0)

	standby.wants(75)
	f.start(f.web2, line).wants(75)
	f.wants(line, 1, "old")
}

func (f *readmeFleet) testStartAfterChangeOfTime(line readmeLine) {
	line = line.with(readmeOptions(f.t, neverTwice))

	f.exitWith(0)
	f.start(f.web1, line.at(time.Now().Add(-5*time.Minute))).wants(0)
	f.start(f.web1, line).wants(0)
	f.wants(line, 2, "new")
}

func (f *readmeFleet) testRestart(line readmeLine) {
	line = line.with(readmeOptions(f.t, restarts))

	job := f.startJob(f.web1, line.shortened(f.t, "--ttl", "6s"))
	standby := f.start(f.web2, line)
	f.awaitWaiters(line.value(f.t, "--key"), 1)

	killTree(job.cmd.Process.Pid)
	f.wants(line, 1, "old")

	f.exitWith(0)
	standby.wants(0).wantsMessage("lockrun: warning: ", "is starting again")
	f.wants(line, 2, "new")
}

func (f *readmeFleet) testHang(line readmeLine) {
	line = line.with(readmeOptions(f.t, canHang))

	f.startJob(f.web1, line.shortened(f.t, "--timeout", "3s")).wants(124)
	f.wants(line, 1, "old")

	f.exitWith(0)
	f.start(f.web2, line).wants(0)
	f.wants(line, 2, "new")
}

// testNoOverlap starts line on both hosts while the README's other job is running. Both jobs then
// exit with code, and each must have started once.
func (f *readmeFleet) testNoOverlap(line readmeLine, code int, backup string) {
	options, lines := readmeOptions(f.t, noOverlap), readmeLines(f.t)
	other := lines[0]
	if other.value(f.t, "--key") == line.value(f.t, "--key") {
		other = lines[1]
	}
	line, other = line.with(options), other.with(options)

	first := f.startJob(f.web1, other)
	waiting := []*run{f.start(f.web1.with("CI=true"), line), f.start(f.web2.with("CI=true"), line)}
	for _, r := range waiting {
		f.web1.await("the second job waits", func() bool { return strings.Contains(r.stderr(), "waiting") })
	}
	f.wants(line, 0, "old")

	f.exitWith(code)
	first.wants(code)
	for _, r := range waiting {
		f.web1.await("the second job ends", r.exited)
	}
	f.wants(line, 1, backup)
	f.wants(other, 1, backup)
}

// Each row's options must pass the README's check on a prefixed line, and reach the installed line
// from a job's comment in jobs.cron.
func TestReadmeOptionsAreAccepted(t *testing.T) {
	t.Parallel()
	redis := startReadmeStore(t)
	check := blocksOf(t, "README.md", "shell after=prefixed")[0]
	adopt, apply := readmeConversion(t)

	for _, row := range readmeRows {
		h, options := newReadmeFleet(t, redis).web1, readmeOptions(t, row)

		var crontab readmeLine
		for _, line := range readmeLines(t) {
			crontab += line.with(options)
		}
		testutil.WriteFile(t, h.file("installed"), withTestBinary(string(crontab)), 0o600)
		h.bash(check).wants(0).silent()

		testutil.WriteFile(t, h.file("installed"), "0 2 * * * ./job.sh\n", 0o600)
		h.bash(adopt+"\n"+`sed -i "/^# lockrun: --key/s/$/ $1/" jobs.cron`+"\n"+apply, options).wants(0)

		for _, option := range regexp.MustCompile(`--\S+ \S+`).FindAllString(options, -1) {
			if installed := h.read(h.file("installed")); !strings.Contains(firstMatch(t, installed, `(?m)^0 2 (.*)`), option) {
				t.Errorf("the installed line lacks %s:\n%s", option, installed)
			}
		}
	}
}
