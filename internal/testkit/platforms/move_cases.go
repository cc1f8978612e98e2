package main

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"
)

// The hosts of movedPayments.
const (
	newHost    = "new"
	oldHost    = "old"    // has the previous release
	behindHost = "behind" // applies only the first crontab
)

// The versions of the crontab.
const (
	original = iota
	moved
	rolledBack
)

// Each of these events follows the tick with that number. Ticks are minutes since the case's first.
const (
	moveAfter     = 0
	rollBackAfter = 2
	pauseAfter    = 4
	resumeAfter   = 5
)

// pastDays is how long the jobs have run before today. lockrun hosts lists a host after three ticks.
const pastDays = 3

// dailyJob is a job with --attempts 1. It has only one tick a day, so each scenario needs a key of
// its own.
type dailyJob struct {
	key, options string
	ticks        [3]int // in each version of the crontab
	absentOn     string // a host whose crontab lacks the job
	leftBehind   string // a host that keeps the original line, and that check must name
	newCommand   bool   // the move also changes the command

	runs  []dailyRun // today's entries in the job's ledger
	marks []int      // the ticks for which the previous release records a success without a run
}

type dailyRun struct {
	tick int
	on   []string // the hosts that may run the tick; nil for any
}

var dailyJobs = []dailyJob{
	// --apply skips the second start. The previous release would refuse it with a new command.
	{key: "later", ticks: [3]int{0, 2, 2}, runs: []dailyRun{{tick: 0}}, marks: []int{2}},
	{key: "later-released", ticks: [3]int{0, 2, 2}, newCommand: true, absentOn: oldHost, runs: []dailyRun{{tick: 0}}},

	// The second tick is refused. The old host lacks behind-first, because a race would decide whether
	// that tick gets a mark.
	{key: "behind-second", ticks: [3]int{3, 1, 1}, newCommand: true, leftBehind: behindHost,
		runs: []dailyRun{{1, []string{newHost, oldHost}}}},
	{key: "behind-first", ticks: [3]int{1, 3, 3}, newCommand: true, leftBehind: behindHost, absentOn: oldHost,
		runs: []dailyRun{{1, []string{behindHost}}}},
	{key: "old-second", ticks: [3]int{3, 1, 1}, newCommand: true, leftBehind: oldHost, absentOn: behindHost,
		runs: []dailyRun{{1, []string{newHost}}}, marks: []int{3}},

	// These moves are rolled back before the day's run, after it, and after a start was skipped.
	{key: "undone-before", ticks: [3]int{3, 4, 3}, runs: []dailyRun{{tick: 3}}},
	{key: "undone-after", ticks: [3]int{4, 1, 4}, runs: []dailyRun{{1, []string{newHost, oldHost}}}, marks: []int{4}},
	{key: "undone-skipped", ticks: [3]int{0, 4, 0}, runs: []dailyRun{{tick: 0}}, marks: []int{4}},

	// These ticks fall into the pause.
	{key: "waiting", options: "--wait 2h", ticks: [3]int{5, 5, 5}, runs: []dailyRun{{tick: 5}}},
	{key: "dropped", ticks: [3]int{5, 5, 5}},
}

// versionOn returns the version of the job's line in a version of a host's crontab.
func (j dailyJob) versionOn(host string, version int) int {
	if host == j.leftBehind {
		return original
	}
	return version
}

// tickOn returns the job's tick in a version of a host's crontab.
func (j dailyJob) tickOn(host string, version int) int { return j.ticks[j.versionOn(host, version)] }

// movingFleet is three hosts with Debian's cron that run dailyJobs.
type movingFleet struct {
	*trial
	hosts map[string]*host
	first time.Time
}

func (f movingFleet) tick(n int) time.Time { return f.first.Add(time.Duration(n) * time.Minute) }

// movedPayments moves daily payments, rolls some of them back, and then pauses all jobs. The jobs'
// ledger must match dailyJobs, and every report must match the ledger.
func movedPayments(t *trial) {
	f := startMovingFleet(t)
	for name := range f.hosts {
		f.apply(name, original)
	}
	for day := -pastDays; day < 0; day++ {
		for name := range f.hosts {
			f.startPastTicks(name, day)
		}
	}

	f.pollCheckUntilAfter(moveAfter)
	f.apply(oldHost, moved) // first, because a new command makes the previous release drop a move
	f.wantSkips(f.apply(newHost, moved), "later", "later-released", "undone-skipped")

	f.pollCheckUntilAfter(rollBackAfter)
	f.wantSkips(f.apply(newHost, rolledBack), "undone-after")
	f.apply(oldHost, rolledBack)

	f.pollCheckUntilAfter(pauseAfter)
	f.maintenanceWindow()

	ledger := f.ledger()
	for _, j := range dailyJobs {
		f.wantLedger(j, ledger[j.key])
		f.wantHistory(j, ledger[j.key])
		f.wantStatus(j)
		f.wantMetrics(j)
	}
	f.wantCheck()
	f.wantHosts()
	f.wantMail(ledger)
}

func startMovingFleet(t *trial) movingFleet {
	// Ticks on different days would not be twins.
	const longestCase = 15 * time.Minute
	if untilMidnight := time.Until(time.Now().Truncate(24 * time.Hour).Add(24 * time.Hour)); untilMidnight < longestCase {
		time.Sleep(untilMidnight)
	}

	f := movingFleet{trial: t, hosts: map[string]*host{}}
	for _, name := range []string{newHost, oldHost, behindHost} {
		h := t.newHost(name)
		if name == oldHost {
			h.install(programsDir+"/"+previousRelease, "lockrun")
		}
		h.put("/root/pay.sh", `echo "$LOCKRUN_KEY $LOCKRUN_RUN_ID" >>/root/ledger`)
		h.put("/root/ledger", "")
		h.collectMail()
		h.powerOn("/usr/sbin/cron", "-f")
		f.hosts[name] = h
	}
	t.logs = append(t.logs, func() string { return t.lockrun("history", "-n", "100").output })

	f.first = time.Now().UTC().Add(4 * leadTime).Truncate(time.Minute).Add(time.Minute)
	return f
}

// apply installs a version of the crontab on a host, and returns the output of --apply.
func (f movingFleet) apply(name string, version int) string {
	source := fmt.Sprintf("# lockrun: defaults -b %s --ttl 10m --timeout 1h --standby 2h\n", f.store())
	for _, j := range dailyJobs {
		command := "sh pay.sh " + j.key
		if j.newCommand && j.versionOn(name, version) != original {
			command += " --all"
		}

		if j.absentOn != name {
			source += fmt.Sprintf("# lockrun: --key %s --attempts 1 %s\n%s %s\n",
				j.key, j.options, f.tick(j.tickOn(name, version)).Format("4 15 * * *"), command)
		}
	}

	write(f.hosts[name].liveFile("/root/jobs.cron"), source)
	return f.hosts[name].sh("lockrun crontab --apply /root/jobs.cron").must()
}

// startPastTicks starts each of a host's lines for the tick of an earlier day, which is negative.
func (f movingFleet) startPastTicks(name string, day int) {
	const exitDone = 76

	installed := f.hosts[name].sh("crontab -l").must()
	for _, j := range dailyJobs {
		if j.absentOn == name {
			continue
		}

		line := regexp.MustCompile(`/\S+/lockrun --key ` + j.key + ` .*`).FindString(installed)
		line = edited(line, " --key ", " --run-id "+f.pastRunID(j, day)+" --key ")
		if r := f.hosts[name].sh("cd /root && " + line); r.code != exitDone {
			r.must()
		}
	}
}

func (f movingFleet) runID(tick int) string { return f.tick(tick).Format(time.RFC3339) }

func (f movingFleet) pastRunID(j dailyJob, day int) string {
	return f.tick(j.ticks[original]).AddDate(0, 0, day).Format(time.RFC3339)
}

// wantSkips checks that the output of --apply announces a skipped start for exactly the keys.
func (f movingFleet) wantSkips(output string, keys ...string) {
	wantSame("the starts that --apply skipped", submatches(`skipping the start of "(.*?)"`, output), keys)
}

// pollCheckUntilAfter checks for false and missing alarms until the runs of a tick have ended.
func (f movingFleet) pollCheckUntilAfter(tick int) {
	for end := f.tick(tick).Add(leadTime); time.Now().Before(end); time.Sleep(3 * time.Second) {
		f.wantCheck()
	}
}

// maintenanceWindow pauses all jobs for one tick. Every host's run of the job with --wait must wait,
// and resume must list only the other job.
func (f movingFleet) maintenanceWindow() {
	f.lockrun("pause", "--all").must()
	f.pollCheckUntilAfter(resumeAfter)

	// A converted line waits briefly even without --wait.
	awaitWithin(2*time.Minute, "every host has skipped the job without --wait", func() bool {
		return strings.Count(f.history("dropped", "skipped"), `"run_id":"`+f.runID(resumeAfter)) == len(f.hosts)
	})
	for _, h := range f.hosts {
		h.sh("pgrep -x lockrun").must() // status counts only the first two standbys
	}
	if entries := f.ledger()["waiting"]; len(entries) != pastDays {
		fail("a job has run during the pause: its ledger has %q", entries)
	}

	wantSame("the ticks that resume lists", submatches(`the pause skipped (.*)`, f.lockrun("resume", "--all").must()),
		[]string{`1 tick of "dropped", at ` + f.runID(resumeAfter)})

	for _, h := range f.hosts {
		awaitWithin(2*time.Minute, "the runs on "+h.name+" have ended", func() bool { return !h.runsLockrun() })
	}
}

// ledger returns the run id and host of each start that the jobs have logged, by key and in order.
func (f movingFleet) ledger() map[string][]string {
	ledger := map[string][]string{}
	for _, h := range f.hosts {
		for line := range strings.Lines(h.sh("cat /root/ledger").must()) {
			key, runID, _ := strings.Cut(strings.TrimSpace(line), " ")
			ledger[key] = append(ledger[key], runID+" "+h.name)
			slices.Sort(ledger[key])
		}
	}
	return ledger
}

func (f movingFleet) wantLedger(j dailyJob, entries []string) {
	var want []string
	for day := -pastDays; day < 0; day++ {
		want = append(want, f.pastRunID(j, day)+` \S+`)
	}
	for _, run := range j.runs {
		want = append(want, fmt.Sprintf(`%s \S*(%s)`, f.runID(run.tick), strings.Join(run.on, "|")))
	}

	if !regexp.MustCompile("^" + strings.Join(want, "\n") + "$").MatchString(strings.Join(entries, "\n")) {
		fail("the ledger of %s has %q, want %s", j.key, entries, want)
	}
}

// submatches returns the first group of each match of pattern in text.
func submatches(pattern, text string) (all []string) {
	for _, match := range regexp.MustCompile(pattern).FindAllStringSubmatch(text, -1) {
		all = append(all, match[1])
	}
	return all
}

// wantSame compares two lists, ignoring their order.
func wantSame(what string, got, want []string) {
	if !slices.Equal(slices.Sorted(slices.Values(got)), slices.Sorted(slices.Values(want))) {
		fail("%s: got %q, want %q", what, got, want)
	}
}
