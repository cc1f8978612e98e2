package main

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"
)

var scheduleCases = []testCase{
	{"jobs are added, moved, slowed down and retired in a mixed fleet", editedCrontab},
	{"payments are moved, rolled back and paused while a host is left behind", movedPayments},
	{"hosts in two time zones pay once on Redis", paymentInTwoZones(startOwnRedis)},
	{"hosts in two time zones pay once on PostgreSQL", paymentInTwoZones(startOwnPostgres)},
}

// editedJob is a job whose line changes. Its ticks are minutes since the case's first tick.
type editedJob struct {
	key           string
	before, after string // the time fields, or "" if the crontab lacks the job
	runs          []int  // the ticks that the job must log
	firstMiss     int    // the tick from which the job misses every minute; 0 if it misses none
}

const (
	editAfter = 1 // the crontab is edited after this tick
	lastTick  = 6
)

func editedJobs(tick func(int) time.Time) []editedJob {
	minutes := func(ticks ...int) string {
		var list []string
		for _, n := range ticks {
			list = append(list, fmt.Sprint(tick(n).Minute()))
		}
		return strings.Join(list, ",") + " * * * *"
	}

	const always = "* * * * *"
	return []editedJob{
		{key: "slowed", before: always, after: minutes(6), runs: []int{0, 1, 6}},
		{key: "moved", before: minutes(0, 2, 4, 6), after: minutes(5, 7), runs: []int{0, 5}},
		{key: "payment", before: tick(2).Format("4 15 * * *"), after: tick(4).Format("4 15 * * *"), runs: []int{4}},
		{key: "added", after: always, runs: []int{2, 3, 4, 5, 6}},
		{key: "broken", after: always, firstMiss: 2},
		{key: "retired", before: always, runs: []int{0, 1}, firstMiss: 2},
	}
}

// editedCrontab edits the crontab of two hosts, one of which has the previous release. The reports
// must raise an alarm exactly for the ticks that the jobs' own logs lack.
func editedCrontab(t *trial) {
	hosts := []*host{t.newHost("new"), t.newHost("old")}
	hosts[1].install(programsDir+"/"+previousRelease, "lockrun")
	for _, h := range hosts {
		for _, j := range editedJobs(func(int) time.Time { return time.Time{} }) {
			h.put("/root/"+j.key+".sh", `echo "$LOCKRUN_KEY $LOCKRUN_RUN_ID" >>/root/log`)
		}
		h.put("/root/log", "")
		h.powerOn("/usr/sbin/cron", "-f")
	}
	t.logs = append(t.logs, func() string { return t.lockrun("history").output })

	first := time.Now().UTC().Add(2 * leadTime).Truncate(time.Minute).Add(time.Minute)
	tick := func(n int) time.Time { return first.Add(time.Duration(n) * time.Minute) }
	jobs := editedJobs(tick)

	apply := func(timesOf func(editedJob) string) {
		source := sourceOf(t, jobs, timesOf)
		for _, h := range hosts {
			write(h.liveFile("/root/jobs.cron"), source)
			h.sh("lockrun crontab --apply --force /root/jobs.cron").must() // added looks like retired with a new key
		}
	}

	time.Sleep(time.Until(first.Add(-3 * leadTime)))
	apply(func(j editedJob) string { return j.before })
	wantAlarmsUntil(t, jobs, tick, tick(editAfter).Add(leadTime))
	apply(func(j editedJob) string { return j.after })
	wantAlarmsUntil(t, jobs, tick, tick(lastTick).Add(2*leadTime))

	logged := strings.Split(strings.TrimSpace(hosts[0].sh("cat /root/log").must()+hosts[1].sh("cat /root/log").must()), "\n")
	var want []string
	for _, j := range jobs {
		for _, n := range j.runs {
			want = append(want, j.key+" "+tick(n).Format(time.RFC3339))
		}

		missed := t.history(j.key, "missed")
		if j.firstMiss > 0 {
			wantText(missed, `"run_id":"`+tick(j.firstMiss).Format(time.RFC3339))
			t.lockrun("forget", j.key).must()
		} else if missed != "" {
			fail("%s has missed no tick, but its history has %s", j.key, missed)
		}
	}

	slices.Sort(logged)
	if slices.Sort(want); !slices.Equal(logged, want) {
		fail("the jobs have logged\n%q\nwant\n%q", logged, want)
	}
	t.lockrun("check").must()
}

func sourceOf(t *trial, jobs []editedJob, timesOf func(editedJob) string) string {
	source := fmt.Sprintf("# lockrun: defaults -b %s --ttl 10m --timeout 1h --standby 2h\n", t.store())

	for _, j := range jobs {
		switch times := timesOf(j); {
		case times == "":
		case j.key == "broken": // the shell cannot open the log, so it never starts lockrun
			source += fmt.Sprintf("# lockrun: ok\n%s /usr/local/bin/lockrun -b '%s' --key broken --schedule '%[1]s' -- sh broken.sh >>/missing/log\n", times, t.store())
		default:
			source += fmt.Sprintf("# lockrun: --key %s --attempts 1\n%s sh %[1]s.sh\n", j.key, times)
		}
	}
	return source
}

// wantAlarmsUntil polls check, which must report a job from two minutes after its first missed
// tick, and no other job.
func wantAlarmsUntil(t *trial, jobs []editedJob, tick func(int) time.Time, end time.Time) {
	for ; time.Now().Before(end); time.Sleep(5 * time.Second) {
		began, report := time.Now(), t.lockrun("check").output

		for _, j := range jobs {
			earliest, latest := tick(j.firstMiss+2), tick(j.firstMiss+2).Add(leadTime)
			isReported := regexp.MustCompile(`(?m)^` + j.key + ` `).MatchString(report)

			switch {
			case isReported && (j.firstMiss == 0 || time.Now().Before(earliest)):
				fail("a false alarm at %s:\n%s", began, report)
			case !isReported && j.firstMiss > 0 && began.After(latest):
				fail("no alarm for %s at %s:\n%s", j.key, began, report)
			}
		}
	}
}
