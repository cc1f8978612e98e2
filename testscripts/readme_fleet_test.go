package testscripts

import (
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/lockrun/lockrun/internal/testkit/testserver"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

// readmeJob stands in for job.sh and pg_dump. It logs its start, and runs until the file "code"
// gives it an exit code. Only pg_dump has output, of which it prints half before it waits.
const readmeJob = `test ${0##*/} != pg_dump || printf ne
echo $LOCKRUN_KEY >>$SHARED/starts
until test -s $SHARED/code; do sleep 0.02; done
test ${0##*/} != pg_dump || echo w
exit $(cat $SHARED/code)`

// readmeLine is one of the README's crontab lines.
type readmeLine string

// readmeLines returns the README's crontab lines, with their times changed to the current minute.
func readmeLines(t *testing.T) (lines []readmeLine) {
	for _, block := range blocksOf(t, "README.md", "crontab") {
		lines = append(lines, readmeLine(block).at(time.Now()))
	}
	return lines
}

// at changes the time of day, both in the cron fields and in --schedule.
func (l readmeLine) at(when time.Time) readmeLine {
	times := strings.Join(strings.Fields(string(l))[:5], " ")
	return readmeLine(strings.ReplaceAll(string(l), times, when.UTC().Format("4 15 * * *")))
}

// value returns the value of an option.
func (l readmeLine) value(t *testing.T, option string) string {
	t.Helper()
	return firstMatch(t, string(l), " "+option+` (\S+)`)
}

// with adds options where the README's table says: before -- or -c.
func (l readmeLine) with(options string) readmeLine {
	at := regexp.MustCompile(` (--|-c) `).FindStringIndex(string(l))[0]
	return l[:at] + " " + readmeLine(options) + l[at:]
}

// shortened replaces an option's duration with one that a test can wait for.
func (l readmeLine) shortened(t *testing.T, option, duration string) readmeLine {
	t.Helper()
	return readmeLine(strings.Replace(string(l), option+" "+l.value(t, option), option+" "+duration, 1))
}

// readmeFleet is two hosts with the README's config file and an old backup. The test plays the role
// of cron, so that it controls which host starts first.
type readmeFleet struct {
	t          *testing.T
	shared     *host // the directory of the backup and of readmeJob's files
	web1, web2 *host
}

func startReadmeStore(t *testing.T) *testserver.Redis {
	need(t, "bash")
	return testserver.StartRedis(t, testserver.RedisConfig{Password: storePassword, Persist: true})
}

func newReadmeFleet(t *testing.T, redis *testserver.Redis) *readmeFleet {
	f := &readmeFleet{t: t, shared: newHost(t, "", "")}
	f.shared.touch("starts")
	testutil.WriteFile(t, f.shared.file("shop.dump"), "old\n", 0o644)

	store := "redis://" + redis.Addr() + "?prefix=" + url.QueryEscape(f.shared.dir)
	newMember := func(name string) *host {
		h := newHost(t, "", storePassword).with("TZ=UTC", "SHARED="+f.shared.dir, "LOCKRUN_HOLDER="+name, "LOCKRUN_BACKEND_TIMEOUT=30s")
		config := strings.NewReplacer(readmeStore, store, "/etc/lockrun", h.dir).Replace(blocksOf(t, "README.md", "toml")[0])

		testutil.Check(t, os.MkdirAll(h.file(".config/lockrun"), 0o755))
		testutil.WriteFile(t, h.file(".config/lockrun/config.toml"), config, 0o644)
		testutil.WriteFile(t, h.file("db.pass"), storePassword+"\n", 0o600)
		h.program("job.sh", readmeJob)
		h.program("pg_dump", readmeJob)
		h.program("crontab", crontabProgram)
		return h
	}

	f.web1, f.web2 = newMember("web-1"), newMember("web-2")
	return f
}

// forEachReadmeLine runs each test on each of the README's crontab lines, in a fleet of its own.
func forEachReadmeLine(t *testing.T, tests map[string]func(*readmeFleet, readmeLine)) {
	redis := startReadmeStore(t)

	for i, line := range readmeLines(t) {
		for name, test := range tests {
			t.Run(line.value(t, "--key")+"/"+name, func(t *testing.T) {
				t.Parallel()
				test(newReadmeFleet(t, redis), readmeLines(t)[i])
			})
		}
	}
}

// start starts the line's command on h. The process is lockrun itself, because bash replaces itself
// with a single command.
func (f *readmeFleet) start(h *host, line readmeLine) *run {
	f.t.Helper()
	command := strings.SplitN(strings.TrimSpace(string(line)), " ", 6)[5]

	shell := *h
	shell.binary = "bash"
	return shell.start("-c", strings.ReplaceAll(withTestBinary(command), "/mnt/backup", f.shared.dir))
}

// withTestBinary makes the manual's crontab lines call the lockrun that is being tested.
func withTestBinary(lines string) string { return strings.ReplaceAll(lines, "/usr/local/bin", binDir) }

// startJob starts the line on h, and waits until its job is running.
func (f *readmeFleet) startJob(h *host, line readmeLine) *run {
	f.t.Helper()
	before := len(f.starts())
	r := f.start(h, line)

	h.await("the job starts", func() bool { return r.exited() || len(f.starts()) > before })
	if len(f.starts()) == before {
		f.t.Fatalf("lockrun exited with %d instead of starting the job: %s", r.code, r.stderr())
	}
	return r
}

// exitWith makes running and future jobs exit with code.
func (f *readmeFleet) exitWith(code int) {
	testutil.WriteFile(f.t, f.shared.file("code"), fmt.Sprintln(code), 0o644)
}

// starts returns the key of each job that has started.
func (f *readmeFleet) starts() []string {
	return strings.Fields(f.shared.read(f.shared.file("starts")))
}

// wants checks how often the line's job has started and, if the line makes a backup, its contents.
func (f *readmeFleet) wants(line readmeLine, starts int, backup string) {
	f.t.Helper()
	key := line.value(f.t, "--key")

	if got := len(slices.DeleteFunc(f.starts(), func(k string) bool { return k != key })); got != starts {
		f.t.Errorf("%s has started %d times, want %d", key, got, starts)
	}
	if got := f.shared.read(f.shared.file("shop.dump")); key == "backup" && got != backup+"\n" {
		f.t.Errorf("the backup has %q, want %q", got, backup)
	}
}

func (f *readmeFleet) status(key string) map[string]any { return f.web2.at("prod").status(key) }

// awaitWaiters waits until count runs are queued for key.
func (f *readmeFleet) awaitWaiters(key string, count int) {
	f.t.Helper()
	f.web2.await(fmt.Sprint(count, " runs wait for ", key), func() bool { return f.status(key)["waiters"] == float64(count) })
}

// killTree kills a process and its descendants, as a power cut would. It stops each process before
// it kills the children, so that neither lockrun nor its guard can release the lock.
func killTree(pid int) {
	_ = syscall.Kill(pid, syscall.SIGSTOP) // a short-lived process may have exited

	for _, list := range testutil.Must(filepath.Glob(fmt.Sprintf("/proc/%d/task/*/children", pid))) {
		children, _ := os.ReadFile(list)
		for child := range strings.FieldsSeq(string(children)) {
			killTree(testutil.Must(strconv.Atoi(child)))
		}
	}
	_ = syscall.Kill(pid, syscall.SIGKILL)
}

// readmeCommand returns the README's inline command that starts with prefix.
func readmeCommand(t *testing.T, prefix string) string {
	t.Helper()
	return firstMatch(t, readRepo(t, "README.md"), "`("+prefix+".*?)`")
}
