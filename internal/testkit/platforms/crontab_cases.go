package main

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// crontabCases returns the cases for a cron that reads /etc/cron.d. dryRun is that cron's command
// for checking the syntax of a crontab.
func crontabCases(start cron, dryRun string) []testCase {
	return []testCase{
		{"the README's crontab line runs each tick once on two hosts", func(t *trial) { readmeCrontab(t, start) }},
		{"retry runs a job in the same environment as cron", func(t *trial) { retryLikeCron(t, start) }},
		{"lockrun rejects the same lines as cron", func(t *trial) { refusedLines(t, dryRun) }},
		{"two applications are adopted, edited and retried on one store", func(t *trial) { twoApplications(t, start) }},
		{"a job exits promptly in an outage", func(t *trial) { cronJobDuringOutage(t, start) }},
	}
}

var busyBoxCases = []testCase{
	{"retry runs a job in the same environment as cron", retryLikeBusyBox},
	{"a job exits promptly in an outage", func(t *trial) { cronJobDuringOutage(t, busyBoxService) }},
}

// busyBoxService starts BusyBox's cron as a child of PID 1.
func busyBoxService(h *host, printCrontab string) {
	h.put(unitDir+"crond.service", "[Service]\nExecStart=/usr/bin/busybox crond -f -c /root/crontabs\n")
	h.boot().sh("mkdir /root/crontabs && " + printCrontab + " >/root/crontabs/root && systemctl start crond").must()
}

// observe is a job that records its environment, user, working directory and umask in a file named
// after its key and tick.
const observe = `#!/bin/sh
{ env | grep -v -e ^LOCKRUN_ -e ^_= -e ^SHLVL= | sort; id; pwd; umask; } >/tmp/$$
mv /tmp/$$ "/tmp/seen/$LOCKRUN_KEY@$LOCKRUN_RUN_ID"
`

func (t *trial) newObservedHost() *host {
	h := t.newHost("a")
	h.put("/root/observe", observe)
	return h
}

const prepareObserver = "install /root/observe /usr/local/bin && install -d -m 777 /tmp/seen && "

// firstTick waits until a run of key has succeeded, and returns the earliest successful tick.
func (h *host) firstTick(key string) (tick string) {
	await("cron runs "+key, func() bool {
		done := regexp.MustCompile(`"run_id":"([^"]+)"`).FindAllStringSubmatch(h.t.history(key, "succeeded"), -1)
		if done != nil {
			tick = done[len(done)-1][1]
		}
		return done != nil
	})
	return tick
}

// wantRetryLikeCron reruns a tick of the observe job with lockrun retry, and checks that the job
// records the same as under cron. callerEnv holds variable assignments for the retry command.
func (h *host) wantRetryLikeCron(callerEnv, key string) {
	tick := h.firstTick(key)
	seen := "/tmp/seen/" + key + "@" + tick

	h.sh("mv " + seen + " /tmp/by-cron").must()
	h.sh(callerEnv + " lockrun retry -b prod " + key + " --rerun --run-id " + tick).must()
	h.sh("diff /tmp/by-cron " + seen).must()
}

// wantNoRepetition retries a tick that has succeeded, and checks that lockrun exits with code and
// does not run the job again.
func (h *host) wantNoRepetition(key string, code int) {
	tick := h.firstTick(key)
	h.sh("rm /tmp/seen/" + key + "@" + tick).must()

	for _, options := range []string{"", "-b prod"} {
		if r := h.sh("lockrun retry " + key + " --run-id " + tick + " " + options); r.code != code {
			fail("retry %s exited %d, want %d:\n%s", options, r.code, code, r.output)
		}
	}
	h.sh("test ! -e /tmp/seen/" + key + "@" + tick).must()
}

func observingLine(user, key string) string {
	return fmt.Sprintf("* * * * * %s /usr/local/bin/observe # lockrun: --key %s\n", user, key)
}

func retryLikeCron(t *trial, start cron) {
	const variables = "BOTH=crontab\nQUOTED=' a b '\nLOGNAME=other\n"

	h := t.newObservedHost()
	h.put("/etc/environment", "PATH=/opt:/usr/bin\nHOME=/srv\nSHELL=/bin/bash\nBOTH=pam\nexport PLAIN=\"a b\"\nCUT=a # why\nHALF='a' # why\nTWICE=1\n")
	h.put("/etc/security/pam_env.conf", "TWICE DEFAULT=2\nMADE DEFAULT=\"a b\" OVERRIDE=${PLAIN}:@{HOME}\nLOCKRUN_BACKEND DEFAULT=prod\n")
	h.put("/root/own", variables+observingLine("", "own"))
	h.put("/root/system", variables+observingLine("shop", "other")+observingLine("root", "root"))
	h.put("/root/dotted", observingLine("root", "dotted"))
	h.put("/root/storeless", observingLine("shop", "storeless"))

	start(h, prepareObserver+`useradd -m -G mail,news shop && (cd /root && umask 022 &&
		lockrun crontab -b prod --system system >/etc/cron.d/shop && lockrun crontab -b prod --system dotted >/etc/cron.d/shop.cron &&
		lockrun crontab --system storeless >/etc/cron.d/storeless) && lockrun crontab -b prod /root/own`)

	for _, key := range []string{"own", "other", "root"} {
		h.wantRetryLikeCron("MINE=1", key)
	}
	h.wantNoRepetition("storeless", 76)

	cronReads := t.history("dotted", "succeeded") != ""
	if r := h.sh("lockrun retry dotted --rerun"); (r.code == 0) != cronReads {
		fail("cron reads file names that contain a dot: %t, but retry exited %d:\n%s", cronReads, r.code, r.output)
	}
}

// retryLikeBusyBox runs BusyBox's crond as PID 1. The store of the job "storeless" is set only in
// crond's environment.
func retryLikeBusyBox(t *trial) {
	h := t.newObservedHost()
	h.link("/usr/bin/busybox", "/usr/local/bin/crond")
	h.link("/usr/bin/busybox", "/usr/local/bin/crontab")
	h.put("/root/own", "IGNORED=1\nPATH=/usr/bin:/bin:/opt\n"+observingLine("", "storeless")+"# lockrun: defaults -b prod\n"+observingLine("", "own"))

	h.powerOn("sh", "-ec", prepareObserver+"lockrun crontab --apply /root/own; export DATABASE=shop LOCKRUN_BACKEND=prod; exec crond -f")

	h.wantRetryLikeCron("container=lockrun DATABASE=shop", "own")
	h.wantNoRepetition("storeless", 1)
}

func refusedLines(t *trial, dryRun string) {
	h := t.newHost("a").boot()

	for _, line := range []string{
		"0 0 L * * a", "0 0 * * 5L a", "0 0 15W * * a", "0 0 ? * 1 a", "5/10 * * * * a", "0 0 * * monday a", "@DAILY a", "-0 0 * * * a",
		"*/5 1-3,07 1-31/2 JAN-mar Mon a", "0 0 * * 7 a", "@midnight a", "0~5 * * * * a # lockrun: skip", "61 * * * * a # lockrun: skip",
		"A=", `A=""`, `A="b" c`, `A="b`, `A=b "c`, `A = "b c"`, "A=" + strings.Repeat("b", 1000),
	} {
		h.sh("cat >/root/line <<'END'\n" + line + "\nEND").must()

		ofCron, ofLockrun := h.sh(dryRun+" /root/line"), h.sh("lockrun crontab -b prod /root/line")
		if (ofCron.code != 0) != strings.Contains(ofLockrun.output, "does not accept") {
			fail("%.40s\ncron printed: %s\nlockrun printed: %.300s", line, ofCron.output, ofLockrun.output)
		}
	}
}

// backup is a job that appends its tick and arguments to a file in its application's directory. It
// fails while that directory contains the file "broken".
const backup = `#!/bin/sh
cd "${0%/bin/*}"
test ! -e broken || exit 3
echo "$LOCKRUN_RUN_ID" "$@" >>ran
`

// twoApplications adopts the crontab of the user shop as the README describes, and /etc/cron.d/wiki
// as the manual describes. Both have a job named backup.
func twoApplications(t *trial, start cron) {
	const asShop = "cd /home/shop && runuser -u shop -- "

	h := t.newHost("a")
	h.put("/root/backup", backup)
	start(h, `for user in shop wiki; do useradd -m $user && install -D /root/backup /srv/$user/bin/backup.sh && chown $user /srv/$user; done && :`)
	h.sh(asShop + `sh -c "echo '* * * * * /srv/shop/bin/backup.sh' | crontab -"`).must()
	h.sh("echo '* * * * * wiki /srv/wiki/bin/backup.sh' >/etc/cron.d/wiki").must()

	recipe := regexp.MustCompile(`(?m)^crontab -l \| (.*) >jobs.cron$(?s:.*?)^(lockrun crontab --apply .*)`).FindStringSubmatch(read(repoDir + "/README.md"))
	adoptWiki := strings.Replace(recipe[1], "shop/", "wiki/", 1) + " --system /etc/cron.d/wiki >jobs.cron"
	applyShop, applyWiki := recipe[2], recipe[2]+" --system --to /etc/cron.d/wiki"

	change := func(line, listed, other string) {
		if said := h.sh(line).must(); !strings.Contains(said, listed) || strings.Contains(said, other) || strings.Contains(said, "warning") {
			fail("unexpected output from %s:\n%s", line, said)
		}
	}
	change(asShop+"sh -ec 'crontab -l | "+recipe[1]+" >jobs.cron; "+applyShop+"'", "shop/backup  gets a lock", "wiki")
	change("cd /root && "+adoptWiki+" && "+applyWiki, "wiki/backup  gets a lock", "shop")

	ran := func(application string) []string {
		return strings.Split(strings.TrimSpace(h.sh("cat /srv/"+application+"/ran").output), "\n")
	}
	await("both applications have run the same tick", func() bool {
		return slices.ContainsFunc(ran("shop"), func(tick string) bool { return strings.HasSuffix(tick, "Z") && slices.Contains(ran("wiki"), tick) })
	})

	// The wiki's next tick fails, and the shop's succeeds.
	h.sh("touch /srv/wiki/broken").must()
	change(asShop+"sh -ec 'sed -i \"s/backup.sh$/& --full/\" jobs.cron; "+applyShop+"'", "shop/backup  command", "wiki")
	change("cd /root && sed -i 's/backup.sh$/& --quick/' jobs.cron && "+applyWiki, "wiki/backup  command", "shop")

	var tick string
	await("the wiki fails at a tick that the edited shop has run", func() bool {
		for _, failed := range regexp.MustCompile(`"run_id":"([^"]+)"`).FindAllStringSubmatch(t.history("wiki/backup", "failed"), -1) {
			tick = failed[1]
			if slices.Contains(ran("shop"), tick+" --full") {
				return true
			}
		}
		return false
	})

	report := h.sh("lockrun check -b prod")
	if report.code != 1 || strings.Contains(report.output, "shop") {
		fail("check exited %d, want 1 and no mention of shop:\n%s", report.code, report.output)
	}

	h.sh("rm /srv/wiki/broken && lockrun retry -b prod wiki/backup --run-id " + tick).must()
	if r := h.sh(asShop + "lockrun retry -b prod shop/backup --run-id " + tick); r.code != 76 {
		fail("the shop's retry exited %d, want 76:\n%s", r.code, r.output)
	}

	for application, argument := range map[string]string{"shop": " --full", "wiki": " --quick"} {
		runs := slices.DeleteFunc(ran(application), func(run string) bool { return !strings.HasPrefix(run, tick) })
		if !slices.Equal(runs, []string{tick + argument}) {
			fail("%s: unexpected runs of tick %s: %q", application, tick, runs)
		}
	}
}
