package testscripts

import (
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lockrun/lockrun/internal/schedule"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

// fastSchedule replaces "* * * * *" when a recipeFleet starts a crontab line, so that a test does
// not wait a minute per tick.
const (
	fastSchedule = "*/2 * * * * *"
	fastInterval = 2 * time.Second
)

// fleetCrontab is the crontab before adoption. Its parameter is the time of the daily jobs, which
// only start when a test starts them.
const fleetCrontab = `* * * * * ./sync
* * * * * ./close_books
%[1]s * * * ./backup
%[1]s * * * ./charge_cards
`

// fleetJob logs its start, and then runs for as long as the file NAME.hold exists. Its file lock
// detects overlapping runs independently of lockrun.
const fleetJob = `name=${0##*/}
cd "$(dirname "$(readlink "$0")")"
exec 9>"$name.lock"
flock -n 9 || echo "$name $LOCKRUN_RUN_ID" >>overlaps
echo "$LOCKRUN_RUN_ID $FLEET_HOST" >>"$name.log"
while test -e "$name.hold"; do sleep 0.05; done`

// recipeFleet is two hosts that were set up with the README's commands. Each has its own binary,
// configuration and crontab. The test plays the role of cron, so that it can run a tick in every
// intermediate state of a procedure.
type recipeFleet struct {
	t            *testing.T
	hosts        []*host
	shared       *host    // the directory of the jobs and their logs
	dailyTick    string   // the latest tick of the daily jobs
	replacements []string // pairs of old and new text for the manual's commands
}

func newRecipeFleet(t *testing.T, binary, config string) *recipeFleet {
	need(t, "bash", "flock")
	daily := time.Now().UTC().Truncate(time.Minute)
	f := &recipeFleet{t: t, shared: newHost(t, "", ""), dailyTick: daily.Format(time.RFC3339)}
	f.replacements = []string{"2026-12-17T02:00:00Z", f.dailyTick, "-o shop ", ""}
	for _, name := range []string{"sync", "close_books", "backup", "charge_cards"} {
		f.shared.program(name, fleetJob)
		f.shared.touch(name + ".log")
	}
	f.shared.touch("overlaps")

	for _, name := range []string{"web-1", "web-2"} {
		h := newHost(t, "", "").with("TZ=UTC", "FLEET_HOST="+name)
		f.hosts = append(f.hosts, h)
		h.binary = h.file("lockrun")
		h.program("crontab", crontabProgram)
		h.program("pgrep", `PATH=${PATH#*:} pgrep "$@" | grep -F "$HOME/"`)
		h.program("sudo", `exec "$@"`)
		h.program("systemctl", `case $* in "stop cron") touch ~/cron.stopped ;; "start cron") rm ~/cron.stopped ;; *) exit 1 ;; esac`)
		h.bash(`cp "$1" lockrun; mkdir -p .config/lockrun`, binary).wants(0)
		f.run(h, "umask 077; echo 'a secret' >/etc/lockrun/db.pass")
		f.configure(h, "holder = '"+name+"'\nbackend_timeout = '30s'\n"+config)
		testutil.WriteFile(t, h.file("installed"), fmt.Sprintf(fleetCrontab, daily.Format("4 15")), 0o600)
		h.bash(`for job in sync close_books backup charge_cards; do ln -s "$1/$job" .; done`, f.shared.dir).wants(0)
	}

	first := f.hosts[0]
	adopt, apply := readmeConversion(t)
	f.run(first, "lockrun init -b prod\n"+adopt)
	f.edit(first, "-# lockrun: --key charge_cards\n+# lockrun: --key charge_cards --attempts 1\n")
	f.edit(first, "-# lockrun: --key close_books\n+# lockrun: --key close_books --catch-up 1h\n")
	source := first.read(first.file("jobs.cron"))
	for _, h := range f.hosts {
		// Without HOME=, retry would use the home directory of the user who runs the test.
		testutil.WriteFile(t, h.file("jobs.cron"), "HOME="+h.dir+"\n"+source, 0o644)
		f.run(h, apply)
	}

	f.tick()
	return f
}

// manualBlocks returns the code blocks of a section, with transcripts reduced to their commands. It
// requires exactly count blocks, so that a step cannot be added to the manual without being tested.
func manualBlocks(t *testing.T, page, heading string, count int) (blocks []string) {
	t.Helper()
	_, section, _ := strings.Cut(readRepo(t, page), "\n## "+heading+"\n")
	section, _, _ = strings.Cut(section, "\n## ")

	for _, block := range fence.FindAllStringSubmatch(section, -1) {
		text := block[2]
		if strings.HasPrefix(block[1], "console") {
			text = regexp.MustCompile(`(?m)^(?:\$ (.*\n)|.*\n)`).ReplaceAllString(text, "$1")
		}
		blocks = append(blocks, text)
	}
	if len(blocks) != count {
		t.Fatalf("%s has %d code blocks under %q, want %d", page, len(blocks), heading, count)
	}
	return blocks
}

// localise replaces the manual's paths and addresses with those of h.
func (f *recipeFleet) localise(h *host, text string) string {
	paths := []string{"/etc/lockrun", h.file(".config/lockrun"), "/usr/local/bin", h.dir}
	return strings.NewReplacer(append(paths, f.replacements...)...).Replace(text)
}

// run runs commands from the manual on h, requires them to succeed, and returns their standard
// output.
func (f *recipeFleet) run(h *host, commands string) string {
	f.t.Helper()
	r := h.bash(f.localise(h, commands))
	defer func() { f.t.Logf("$ %s\n%s%s", commands, r.stdout(), r.stderr()) }()
	return r.wants(0).stdout()
}

// configure appends to the configuration file of h.
func (f *recipeFleet) configure(h *host, text string) {
	f.run(h, "umask 077; cat >>/etc/lockrun/config.toml <<'END'\n"+text+"\nEND")
}

// edit applies a diff of one line to jobs.cron on h.
func (f *recipeFleet) edit(h *host, diff string) {
	f.t.Helper()
	removed, added, _ := strings.Cut(strings.TrimPrefix(diff, "-"), "\n+")
	before, after, found := strings.Cut(h.read(h.file("jobs.cron")), removed+"\n")
	if !found {
		f.t.Fatalf("jobs.cron lacks %q:\n%s", removed, before)
	}
	testutil.WriteFile(f.t, h.file("jobs.cron"), before+added+after, 0o644)
}

// start starts the installed crontab line of a job on h.
func (f *recipeFleet) start(h *host, job string) *run {
	f.t.Helper()
	if _, err := os.Stat(h.file("cron.stopped")); err == nil {
		f.t.Fatal("the procedure has left cron stopped")
	}
	line := regexp.MustCompile(`(?m)^[*\d]\S* (?:\S+ ){4}(.*--key shop/` + job + ` .*)`).FindStringSubmatch(h.read(h.file("installed")))
	if line == nil {
		f.t.Fatalf("no crontab line runs %s:\n%s", job, h.read(h.file("installed")))
	}
	return h.bash(strings.Replace(line[1], "* * * * *", fastSchedule, 1))
}

// runEverywhere starts jobs on all hosts concurrently, and waits until each run has succeeded or
// been skipped.
func (f *recipeFleet) runEverywhere(jobs ...string) {
	f.t.Helper()
	var runs []*run
	for _, h := range f.hosts {
		for _, job := range jobs {
			runs = append(runs, f.start(h, job))
		}
	}
	for _, r := range runs {
		f.shared.await(r.name+" exits", r.exited)
		if !slices.Contains([]int{0, 75, 76}, r.code) {
			r.wants(0)
		}
		if mail := r.stderr(); mail != "" {
			f.t.Logf("cron would mail: %s", mail)
		}
	}
}

// tick waits for the next tick, and requires both frequent jobs to run. On a loaded machine, a run
// may get a later tick.
func (f *recipeFleet) tick() {
	f.t.Helper()
	s, err := schedule.Parse(fastSchedule)
	testutil.Check(f.t, err)
	due := s.After(s.Tick(time.Now())).UTC()
	time.Sleep(time.Until(due))

	jobs := []string{"sync", "close_books"}
	f.runEverywhere(jobs...)
	for _, job := range jobs {
		if ticks := f.ticks(job); len(ticks) == 0 || slices.Max(ticks) < due.Format(time.RFC3339) {
			f.t.Fatalf("%s did not run at %v: %v", job, due, ticks)
		}
	}
}

// starts returns the hosts that started each tick of a job, according to the job's own log.
func (f *recipeFleet) starts(job string) map[string][]string {
	hosts := map[string][]string{}
	for line := range strings.Lines(f.shared.read(f.shared.file(job + ".log"))) {
		tick, name, _ := strings.Cut(strings.TrimSpace(line), " ")
		hosts[tick] = append(hosts[tick], name)
	}
	return hosts
}

func (f *recipeFleet) ticks(job string) []string { return slices.Sorted(maps.Keys(f.starts(job))) }

// hold starts a daily job on h. The job runs until finish is called, and must then succeed.
func (f *recipeFleet) hold(h *host, job string) (finish func()) {
	f.t.Helper()
	f.shared.touch(job + ".hold")
	r := f.start(h, job)
	h.await(job+" starts", func() bool { return len(f.starts(job)) > 0 })

	return func() {
		f.t.Helper()
		testutil.Check(f.t, os.Remove(f.shared.file(job+".hold")))
		r.wants(0)
	}
}

// verifyNoRepeats starts the daily jobs once more, and checks that all jobs have run, with no
// overlap and no tick twice.
func (f *recipeFleet) verifyNoRepeats() {
	f.t.Helper()
	f.runEverywhere("backup", "charge_cards")
	if overlaps := f.shared.read(f.shared.file("overlaps")); overlaps != "" {
		f.t.Errorf("overlapping runs:\n%s", overlaps)
	}
	for _, job := range []string{"sync", "close_books", "backup", "charge_cards"} {
		starts := f.starts(job)
		if len(starts) == 0 {
			f.t.Errorf("%s never ran", job)
		}
		for tick, hosts := range starts {
			if len(hosts) > 1 {
				f.t.Errorf("tick %s of %s ran on %q", tick, job, hosts)
			}
		}
	}
}

// verifyNoGaps checks that the job with --catch-up ran every tick, including those that passed
// between two calls of tick.
func (f *recipeFleet) verifyNoGaps() {
	f.t.Helper()
	ticks := f.ticks("close_books")
	first, err := time.Parse(time.RFC3339, ticks[0])
	testutil.Check(f.t, err)
	for i, tick := range ticks {
		if want := first.Add(time.Duration(i) * fastInterval).Format(time.RFC3339); tick != want {
			f.t.Fatalf("close_books lost tick %s: %v", want, ticks)
		}
	}
}
