package main

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"
)

// movedCronJob is cronjob.yaml as a daily payment without a starting deadline, which last ran a day
// before oldTime. Both times are a few minutes ahead, so yesterday's occurrence of newTime is later
// than that run, and the controller regards it as missed once the schedule has been edited.
type movedCronJob struct {
	t                *trial
	n                *namespace
	oldTime, newTime time.Time
}

const movedKey = "order-reconcile"

// editedScheduleWithDeadline follows the manual's advice for editing a CronJob's schedule.
func editedScheduleWithDeadline(t *trial) {
	deadline := inCronManual("(?m)^\\| You edit a CronJob's schedule\\..*Set `(.*?)`, and pause the job")

	m := newMovedCronJob(t)
	m.pause()
	m.edit(deadline)
	m.wantPayments(m.newTime)
}

// editedScheduleWithoutDeadline shows that the pause alone is not enough, and therefore that
// editedScheduleWithDeadline can fail. The controller adds a Job, whose pod outlasts the pause.
func editedScheduleWithoutDeadline(t *trial) {
	m := newMovedCronJob(t)
	m.pause()
	m.edit("")
	m.wantPayments(dayBefore(m.newTime), m.newTime)
}

func newMovedCronJob(t *trial) *movedCronJob {
	m := &movedCronJob{t: t, n: t.newNamespace("shop")}
	m.oldTime = time.Now().UTC().Add(2 * time.Minute).Truncate(time.Minute)

	// lockrun gives a pod that starts less than a minute before newTime that time's run id, so this
	// leaves two minutes for a pod that is created at oldTime to start.
	m.newTime = m.oldTime.Add(3 * time.Minute)
	lastRun := dayBefore(m.oldTime).Format(time.RFC3339)

	m.apply(m.oldTime, "")
	m.n.kubectl("patch", "cronjob", movedKey, "--subresource=status", "--type=merge", "-p", `{"status": {"lastScheduleTime": "`+lastRun+`"}}`).must()
	try("lockrun", "-b", t.store(), "--backend-timeout", "1m", "--key", movedKey, "--attempts", "1",
		"--schedule", "CRON_TZ=UTC "+dailySchedule(m.oldTime), "--run-id", lastRun, "--", "true").must()

	return m
}

// apply applies the CronJob with a daily time, and with field as an additional line of its spec.
func (m *movedCronJob) apply(at time.Time, field string) {
	m.n.apply(example("kubernetes/cronjob.yaml", "kubernetes://$(NAMESPACE)", `"`+m.t.store()+`"`,
		`"--",`, `"--attempts", "1", "--",`, "startingDeadlineSeconds: 600", field,
		"30 2 * * *", dailySchedule(at), "30 2 * * *", dailySchedule(at)))
}

// pause runs the manual's command, for a pause that ends midway between the two times, as in the
// manual's example.
func (m *movedCronJob) pause() {
	command := inCronManual(`(?s)\*\*To pause a job,\*\*.*?\n\$ (lockrun pause [^\n]*)`)
	length := time.Until(m.oldTime.Add(m.newTime.Sub(m.oldTime) / 2)).Round(time.Second)

	try("sh", "-c", edited(command, "-b prod", "--backend-timeout 1m -b '"+m.t.store()+"'",
		"shop/send_report", movedKey, "12h30m", length.String())).must()
}

func (m *movedCronJob) edit(field string) {
	m.apply(m.newTime, field)
	if time.Now().After(m.oldTime) {
		fail("the old time passed before the schedule was edited, so the test is inconclusive")
	}
}

// wantPayments waits until the Job for the new time is complete. It checks that the controller has
// created one Job for each of ticks and no other, and that each has paid.
func (m *movedCronJob) wantPayments(ticks ...time.Time) {
	var paid, wantPaid, wantJobs []string
	for _, tick := range ticks {
		wantPaid, wantJobs = append(wantPaid, tick.Format(time.RFC3339)), append(wantJobs, scheduledJob(tick))
	}

	await("the Job for the new time is complete", func() bool {
		if m.t.hasNewJob() {
			j := m.t.nextJob()
			paid = append(paid, j.RunID)
			j.exit(0)
		}
		return m.n.job(scheduledJob(m.newTime)).is("Complete")
	})

	jobs := strings.Fields(m.n.kubectl("get", "jobs", "-o", "jsonpath={.items[*].metadata.name}").must())
	if !slices.Equal(paid, wantPaid) || !slices.Equal(jobs, wantJobs) {
		fail("the Jobs %q paid for %q, want %q and %q", jobs, paid, wantJobs, wantPaid)
	}
}

// scheduledJob returns the name that the controller gives to the Job for tick.
func scheduledJob(tick time.Time) string { return fmt.Sprintf("%s-%d", movedKey, tick.Unix()/60) }

func dailySchedule(at time.Time) string { return at.Format("4 15 * * *") }

func dayBefore(at time.Time) time.Time { return at.AddDate(0, 0, -1) }

// inCronManual returns the first group of pattern's match in docs/cron.md.
func inCronManual(pattern string) string {
	found := regexp.MustCompile(pattern).FindStringSubmatch(read(repoDir + "/docs/cron.md"))
	if found == nil {
		fail("docs/cron.md does not match %s", pattern)
	}
	return found[1]
}
