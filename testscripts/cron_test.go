package testscripts

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/lockrun/lockrun/internal/testkit/testserver"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
	"github.com/lockrun/lockrun/internal/testkit/tier"
)

// sampleCrontab has the common kinds of crontab line. Cron starts them concurrently, so each writes
// to its own file.
const sampleCrontab = `# a comment
GREETING=hello there
0 2 * * * /usr/local/bin/nightly
0 2 * * * echo a >>log 2>&1
0 2 * * * mkdir -v quiet >/dev/null
0 2 * * * nice mkdir nice
0 2 * * * timeout 60 mkdir timeout
0 2 * * * flock lock mkdir flock
0 2 * * * echo a >>"$(date -d @0 +\%Y)"
0 2 * * * echo dump | gzip -n >dump.gz
0 2 * * * echo "$GREETING" >report
0 2 * * * echo a | wc -l >>piped
0 2 * * * echo first >>list; echo second >>list
0 2 * * * false || echo alert >>alerts
0 2 * * * mkdir and && echo "$PATH" >>and/then
0 2 * * * test -d /etc && echo yes >>tested
0 2 * * * cd /etc && pwd >>~/folder
0 2 * * * MODE=full printenv MODE >>mode
0 2 * * * . /etc/settings; echo "$SETTING" >>sourced
0 2 * * * (echo a; echo "it's b") >>group # a comment
0 2 * * * cat >>letter%Dear all,%it's 100\% done%
0 2 * * * echo disk full; exit 3
@reboot echo up >>/var/lib/booted
SHELL=/bin/bash
0 2 * * * [[ -n $BASH ]] && echo bash >>shell
`

// busyBoxCrontab has lines that BusyBox cron parses differently: % is literal, and a line ends at
// its first #.
const busyBoxCrontab = `0 2 * * * /usr/local/bin/nightly
0 2 * * * echo a >>"$(date -d @0 +%Y)"
0 2 * * * date -d @0 +%F >day; echo uploaded >>uploads
0 2 * * * date -d @0 +\%m >>month
0 2 * * * echo "it's b" >>commented # it's a comment
0 2 * * * echo a >>marked # lockrun: --key marked
`

// cronAt replaces the manual's schedule of 02:00 in text with the time of day of when.
func cronAt(when time.Time, text string) string {
	return strings.ReplaceAll(text, "0 2 * * *", when.Format("4 15 * * *"))
}

// TestUnderCron runs the crontab lines and recipes of the README and the manual on fleets of up to
// three hosts, with Redis and a real cron daemon, because only cron itself can show how it parses a
// line and what it mails. All fleets share one tick, so the test waits only once.
func TestUnderCron(t *testing.T) {
	tier.Only(t, tier.Tools)
	t.Parallel()
	need(t, "root", "unshare", "cron", "busybox", "bash")
	redis := testserver.StartRedis(t, testserver.RedisConfig{Password: storePassword})

	readme := &document{t: t, name: "README.md"}
	manual := &document{t: t, name: "docs/cron.md"}
	line := strings.Replace(manual.block("crontab"), "./job", "/usr/local/bin/nightly", 1)
	command := strings.SplitN(line, " ", 6)[5]

	// The recipe may report what it installed, and --adopt may give advice about generated keys,
	// redirected output and the jobs that only create directories. Any other warning fails the
	// test.
	const expected = "-e '^lockrun: installed' -e 'the generated key' -e 'redirects to a file' -e 'tidies files'"
	adopt, apply := readmeConversion(t)
	convert := "export XDG_STATE_HOME=/var/lib\n{\n" + adopt + "\n" + apply + "\n} 2>&1 >list | grep -v " + expected + " || true"

	var hosts []*cronHost
	add := func(size int, settings string) fleet {
		url := fmt.Sprintf("redis://%s?prefix=fleet%d:", redis.Addr(), len(hosts))
		config := strings.ReplaceAll(readme.block("toml"), readmeStore, url)
		f := newFleet(t, size, "backend_timeout = '50s'\n"+settings+config)
		hosts = append(hosts, f.hosts...)
		return f
	}

	healthy := add(3, "")
	noConfig := add(3, "")
	otherZone := add(3, "")
	otherTzdata := add(2, "")
	changedLine := add(3, "")
	prefixed := add(3, "")
	reconcile := add(2, "")
	failedReconcile := add(2, "")
	backup := add(2, "")
	failedBackup := add(2, "")
	original := add(1, "")
	converted := add(3, "")
	dying := add(3, "ttl = '10s'\n")
	logging := add(3, "ttl = '10s'\nattempts = 1\n").withLoggingJobs()
	fromExample := add(2, "")
	fromSource := add(2, "")
	differing := add(2, "")
	originalBusyBox := add(1, "").withBusyBox()
	convertedBusyBox := add(2, "").withBusyBox()

	testutil.Check(t, os.Remove(noConfig.hosts[2].file("etc/lockrun/config.toml")))
	otherZone.hosts[2].mustRun("ln -sf /usr/share/zoneinfo/Asia/Tokyo /etc/localtime")
	otherTzdata.hosts[0].liveInTown("Etc/GMT-1")
	otherTzdata.hosts[1].liveInTown("Etc/GMT")
	original.mustRun("echo SETTING=on >/etc/settings")
	converted.mustRun("echo SETTING=on >/etc/settings")

	reconcile.withJobScript("true")
	failedReconcile.withJobScript("echo disk full; exit 3")
	backup.withDatabase("echo new")
	failedBackup.withDatabase("echo half; exit 1")

	// This fleet has run the tick of six hours ago. Afterwards the line's cron fields were changed,
	// but not its --schedule.
	earlier := cronAt(time.Now().UTC().Add(-6*time.Hour), command)
	changedLine.hosts[0].mustRun(earlier)

	// If the setup takes so long that cron might miss the tick, repeat it for the next minute.
	const bootTime = 5 * time.Second
	var tick time.Time
	for time.Until(tick) < bootTime {
		tick = time.Now().UTC().Add(bootTime + time.Minute).Truncate(time.Minute)

		healthy.install(cronAt(tick, line))
		noConfig.install(cronAt(tick, line))
		prefixed.install(cronAt(tick, strings.TrimSpace(line)+" | gzip >shop.gz\n"))
		reconcile.install(cronAt(tick, blocksOf(t, "README.md", "crontab")[0]))
		failedReconcile.install(cronAt(tick, blocksOf(t, "README.md", "crontab")[0]))
		backup.install(cronAt(tick, backup.backupLine(t)))
		failedBackup.install(cronAt(tick, failedBackup.backupLine(t)))
		changedLine.install(cronAt(tick, "0 2 * * * ") + earlier)

		onlyFirstJob := strings.NewReplacer("* * * * *", tick.Format("4 * * * *"), "0 2 * * *", "0 2 30 2 *", "30 3 * * *", "30 3 30 2 *")
		fromExample.install(onlyFirstJob.Replace(readRepo(t, "examples/crontab")))
		fromSource.install(onlyFirstJob.Replace(readRepo(t, "examples/jobs.cron")))
		fromSource.mustRun("crontab -l | XDG_STATE_HOME=/var/lib lockrun crontab --apply --quiet - >/dev/null")

		// Schedule the line so that it fires at tick in Tokyo. For the hosts in UTC, the same time
		// of day passed fifteen hours ago.
		inTokyo := tick.Add(9 * time.Hour)
		otherZone.install(cronAt(inTokyo, line))
		otherZone.hosts[0].mustRun(cronAt(inTokyo, command) + "rm ~root/ran")

		// By the first host's tzdata, the line was due an hour before tick.
		otherTzdata.install(cronAt(tick, "0 2 * * * /usr/local/bin/nightly\n"))
		otherTzdata.mustRun(convert)
		otherTzdata.hosts[0].mustRun(`rm -f ~root/ran; crontab -l | grep '^[0-9]' | cut -d' ' -f6- | sh`)

		original.install(cronAt(tick, sampleCrontab))
		converted.install(cronAt(tick, sampleCrontab))
		converted.mustRun(convert)

		// The second host has a job of its own, which it must move before it can apply the file.
		first, second := differing.hosts[0], differing.hosts[1]
		differing.install(cronAt(tick, "0 2 * * * /usr/local/bin/nightly\n"))
		second.mustRun(cronAt(tick, `{ crontab -l; echo '0 2 * * * hostname >>own'; } | crontab -`))
		first.mustRun(convert)
		second.mustRun("export XDG_STATE_HOME=/var/lib; cp " + first.file("jobs.cron") + " .\n" + apply + " 2>&1 | grep -q 'would be deleted'\n" +
			`crontab -l | sed -n 's/hostname/root &/p' >/etc/cron.d/local; crontab -l | grep -v hostname | crontab -; ` + apply + " --quiet >list")

		originalBusyBox.install(cronAt(tick, busyBoxCrontab))
		convertedBusyBox.install(cronAt(tick, busyBoxCrontab))
		convertedBusyBox.mustRun(convert)

		dying.install(cronAt(tick, "0 2 * * * hostname >>ran; test $LOCKRUN_ATTEMPT = 2 || sleep 600\n"))
		dying.mustRun(convert)

		logging.install(cronAt(tick, loggingJobs))
		logging.mustRun(strings.Replace(convert, "--adopt", "--adopt --live-output", 1))
	}

	for _, h := range hosts {
		h.boot(tick.Minute())
	}
	time.Sleep(time.Until(tick))

	t.Run("another host finishes the job of a killed one", func(t *testing.T) {
		if !eventually(waitLimit, func() bool { return len(dying.ran()) > 0 }) {
			t.Fatal("cron did not start the job")
		}
		for _, h := range dying.hosts {
			if h.name == dying.ran()[0] {
				h.powerOff()
			}
		}

		dying.wants(t, 2, `lockrun: warning: .* is starting again, because attempt 1 on web-. was interrupted.*\n`)
	})

	t.Run("a fourth host reads the output of any run", func(t *testing.T) {
		first := logging.hosts[0]
		logging.wantsOutputOn(t, newCronHost(t, "laptop", t.TempDir(), first.read(first.file("etc/lockrun/config.toml"))))
	})

	t.Run("the job runs once and cron mails nothing", func(t *testing.T) {
		healthy.wants(t, 1, "")

		if got, want := strings.Join(healthy.ran(), " "), tick.Format(time.RFC3339); got != want {
			t.Errorf("the run id is %q, want %q", got, want)
		}
	})

	t.Run("a host without a config file reports an error", func(t *testing.T) {
		noConfig.wants(t, 1, `lockrun: .*"prod".*no config file.*\n`)
	})

	t.Run("a host in another time zone warns", func(t *testing.T) {
		otherZone.wants(t, 1, `lockrun: warning: .*UTC.*Asia/Tokyo.*\n`)
	})

	t.Run("a host with different tzdata warns, and does not repeat the job", func(t *testing.T) {
		otherTzdata.wants(t, 1, `lockrun: warning: nothing ran: tick .* different tzdata for Test/Town.*\n`)
	})

	t.Run("a changed line warns that nothing ran", func(t *testing.T) {
		changedLine.wants(t, 1, `(lockrun: warning: nothing ran: .*make --schedule .*\n){3}`)
	})

	t.Run("a pipeline outside the lock causes one mail", func(t *testing.T) {
		prefixed.wants(t, 1, outsideWarning+`"nightly" was skipped, .* empties "shop.gz".*`+pipelinesPage+`\n`)
	})

	t.Run("the README's first line runs once, and cron mails only the job's output", func(t *testing.T) {
		reconcile.wants(t, 1, "")
		failedReconcile.wants(t, 1, "disk full\n")
	})

	t.Run("the README's config file prevents a pause in the local store", func(t *testing.T) {
		out, err := reconcile.hosts[0].inside("lockrun pause order-reconcile").CombinedOutput()
		if err == nil || !strings.Contains(string(out), "-b prod") {
			t.Errorf("pause without a store: %v: %s", err, out)
		}
	})

	t.Run("the README's backup survives a skip and a failed dump", func(t *testing.T) {
		backup.wants(t, 1, "")
		backup.wantsBackup(t, "new\n")

		failedBackup.wants(t, 1, "")
		failedBackup.wantsBackup(t, "old\n")
	})

	t.Run("a converted crontab has the effects of the original", func(t *testing.T) {
		original.wants(t, 1, "disk full\n")
		converted.wants(t, 1, "disk full\n")

		converted.wantsFilesOf(t, original)
		for _, h := range converted.hosts {
			if booted, _ := os.ReadFile(h.file("lib/booted")); string(booted) != "up\n" {
				t.Errorf("@reboot wrote %q on %s", booted, h.name)
			}
		}
	})

	t.Run("a converted crontab has the effects of the original under BusyBox", func(t *testing.T) {
		originalBusyBox.wants(t, 1, "")
		convertedBusyBox.wants(t, 1, "")
		convertedBusyBox.wantsFilesOf(t, originalBusyBox)

		if files, _ := os.ReadDir(convertedBusyBox.home); len(files) != 7 {
			t.Errorf("the jobs wrote %v, want 7 files", files)
		}
	})

	t.Run("a host keeps a job of its own", func(t *testing.T) {
		differing.wants(t, 1, "")
		if own, _ := os.ReadFile(differing.home + "/own"); string(own) != "web-2\n" {
			t.Errorf("the job ran on %q", own)
		}
	})

	t.Run("the example runs once", func(t *testing.T) {
		fromExample.wants(t, 1, "")
		fromSource.wants(t, 1, "")
	})
}
