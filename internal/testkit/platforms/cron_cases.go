package main

import (
	"fmt"
	"regexp"
	"strings"
	"time"
)

const supercronicPart = "supercronic-v0.2.48"

// cron powers on h and starts a cron daemon there. The shell command printCrontab runs on h, and
// its output becomes the crontab.
type cron func(h *host, printCrontab string)

var (
	debianCron = cronUnit("cron.service")
	cronie     = cronUnit("cronie.service")
)

func cronUnit(unit string) cron {
	return func(h *host, printCrontab string) {
		h.boot()
		h.sh(printCrontab + " >/root/crontab && crontab /root/crontab && systemctl start " + unit).must()
	}
}

// supercronic starts supercronic as PID 1, as in a container.
func supercronic(h *host, printCrontab string) {
	h.install(cacheDir+"/"+supercronicPart+"/supercronic", "supercronic")
	h.powerOn("sh", "-ec", printCrontab+" >/root/crontab; exec /usr/local/bin/supercronic /root/crontab")

	await("supercronic has read its crontab", func() bool { return strings.Contains(h.console(), "read crontab") })
}

func cronCases(start cron) []testCase {
	return []testCase{
		{"examples/jobs.cron runs each tick once on two hosts", func(t *trial) { exampleCrontab(t, start) }},
		{"a converted crontab runs each tick once on two hosts", func(t *trial) { convertedCrontab(t, start) }},
		{"the README's line keeps its key for a background worker", func(t *trial) { lineWithWorker(t, start) }},
		{"a monitor hides no failure, and a timer blocks no tick", func(t *trial) { forgottenHelpers(t, start) }},
		{"a job does not find lockrun in the process list", func(t *trial) { searchOfProcessList(t, start) }},
		{"after kill -9 of a cron job's lockrun, the guard frees the key", func(t *trial) { killedLine(t, start) }},
		{"a job behaves the same with and without lockrun", func(t *trial) { sameJobs(t, start, "true") }},
		{"a job behaves the same when /tmp is full", func(t *trial) { sameJobs(t, start, fillTmp) }},
	}
}

func exampleCrontab(t *trial, start cron) {
	var hosts []*host
	for _, name := range []string{"a", "b"} {
		h := t.newHost(name)
		h.put("/root/source", example("jobs.cron"))
		start(h, "lockrun crontab /root/source")
		hosts = append(hosts, h)
	}

	wantEachTickOnce(t, hosts)
}

// readmeCrontab changes only the schedule of the README's line. The case is not for
// supercronic, which logs the exit code of a skipped run as an error.
func readmeCrontab(t *trial, start cron) {
	const daily, everyMinute = "0 2 * * *", "* * * * *"
	line := edited(documented("README.md", "(?s)```crontab\n(.*?)```"), daily, everyMinute, daily, everyMinute)

	var hosts []*host
	for _, name := range []string{"a", "b"} {
		h := t.newHost(name)
		h.put("/root/job.sh", "#!/bin/sh\nexec /usr/local/bin/order-reconcile\n")
		h.put("/root/source", line+"\n")
		start(h, "chmod 755 /root/job.sh && cat /root/source")
		hosts = append(hosts, h)
	}

	wantEachTickOnce(t, hosts)
}

func startConverted(t *trial, start cron, name, options string) *host {
	h := t.newHost(name)
	h.put("/root/source", "PATH=/usr/local/bin:/usr/bin:/bin\n* * * * * order-reconcile 'two words' \"it's\"\n")
	start(h, "lockrun crontab -b prod "+options+" /root/source")

	return h
}

func convertedCrontab(t *trial, start cron) {
	hosts := []*host{startConverted(t, start, "a", ""), startConverted(t, start, "b", "")}

	j := wantEachTickOnce(t, hosts)
	if args := strings.Join(j.Args, "|"); args != "two words|it's" {
		fail("the job has the arguments %s", args)
	}
}

// complaint matches what supercronic logs when a job fails, and what the other crons log when a job
// prints output.
var complaint = regexp.MustCompile(`level=error|No MTA installed|CMDOUT`)

// wantEachTickOnce makes every job succeed until two ticks have fired on both hosts, and checks
// that no tick runs twice. It returns the last job.
func wantEachTickOnce(t *trial, hosts []*host) (last *job) {
	ran := map[string]bool{}
	bothUp := time.Now()

	for shared := 0; shared < 2; {
		last = t.nextJob()
		if ran[last.RunID] {
			fail("the tick %s ran twice", last.RunID)
		}
		ran[last.RunID] = true
		last.exit(0)

		if tickOf(last).After(bothUp) {
			await("the other host skips", func() bool { return strings.Contains(t.history(last.Key, "skipped,done"), last.RunID) })
			shared++
		}
	}

	for _, h := range hosts {
		if log := h.console() + h.sh("journalctl -q").output; complaint.MatchString(log) {
			fail("cron logged an error or job output on %s: %s", h.name, complaint.FindString(log))
		}
	}
	return last
}

func lineWithWorker(t *trial, start cron) {
	line := documented("README.md", "(?m)^(lockrun --key order-reconcile .*?)$")

	h := t.newHost("a")
	h.put("/root/job.sh", "#!/bin/sh\n/usr/local/bin/order-reconcile &\n")

	// The next start needs a line of its own, because supercronic does not start a running line.
	h.put("/root/source", "PATH=/usr/local/bin:/usr/bin:/bin\nLOCKRUN_BACKEND=prod\n"+
		"* * * * * cd /root && "+line+"\n* * * * * sleep 30; cd /root && "+line+"\n")
	start(h, "chmod 755 /root/job.sh && cat /root/source")
	j := t.nextJob()

	await("the next start is skipped", func() bool { return t.history(j.Key, "skipped") != "" })
	t.wantNoNewJob()

	j.exit(0)
	await("the run succeeds", func() bool { return t.history(j.Key, "succeeded") != "" })
}

func killedLine(t *trial, start cron) {
	h := startConverted(t, start, "a", "--ttl 10m")
	j := t.nextJob()

	pid := regexp.MustCompile(`"pid":(\d+)`).FindStringSubmatch(t.lockrun("status", "--json", j.Key).must())[1]
	h.sh("kill -9 " + pid).must()
	j.awaitEnd()

	// Also accept a new job, because the next tick may acquire the key between two polls.
	awaitWithin(3*time.Minute, "the key is free, long before its TTL", func() bool { return t.hasNewJob() || t.isFree(j.Key) })
}

// fillTmp fills /tmp, where Debian's cron buffers a job's output.
const fillTmp = "mount -t tmpfs -o size=4k none /tmp && head -c 4096 /dev/zero >/tmp/filler"

// printingJobs are bash scripts that print output. Each ends by writing its result to the file $1,
// possibly from a background process after the script has exited.
var printingJobs = map[string]string{
	"chat":   `echo starting; sleep 1; echo finishing; echo finished >$1`,
	"dump":   `seq -s ' ' 100000; echo $? >$1`, // one line, because cronie logs each line slowly
	"upload": `(sleep 2; echo uploading; echo uploaded >$1) &`,
	"filter": `exec > >(sleep 1; sed 's/^/stamp /' | tee $1.log; wc -l <$1.log >$1); seq 31`,
}

// sameJobs runs each of printingJobs both without lockrun and with the README's crontab options,
// and compares the results. The shell command prepare runs before the crontab is installed.
func sameJobs(t *trial, start cron, prepare string) {
	h := t.newHost("a")

	source := "PATH=/usr/local/bin:/usr/bin:/bin\n" + regexp.MustCompile(`(?m)^# lockrun: defaults .*\n`).FindString(example("jobs.cron"))
	wantText(source, "--keep-output")

	for name, script := range printingJobs {
		h.put("/root/"+name, script+"\n")
		source += fmt.Sprintf("# lockrun: skip\n* * * * * bash /root/%s /root/%[1]s.plain\n", name)
		source += fmt.Sprintf("# lockrun: --key %s\n* * * * * bash /root/%[1]s /root/%[1]s.wrapped\n", name)
	}

	h.put("/root/source", source)
	start(h, prepare+" && lockrun crontab /root/source")

	for name := range printingJobs {
		var results []string
		awaitWithin(3*time.Minute, name+" finishes both with and without lockrun", func() bool {
			results = strings.Fields(h.sh(fmt.Sprintf("cat /root/%s.plain /root/%[1]s.wrapped 2>/dev/null", name)).output)
			return len(results) == 2
		})
		if results[0] != results[1] {
			fail("%s: the result is %s with lockrun, but %s without", name, results[1], results[0])
		}

		await(name+" is recorded as a success", func() bool { return t.history("shop/"+name, "succeeded") != "" })
	}
}
