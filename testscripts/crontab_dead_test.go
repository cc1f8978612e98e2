package testscripts

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/lockrun/lockrun/internal/testkit/testserver"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
	"github.com/lockrun/lockrun/internal/testkit/tier"
)

// These scripts run in a cronHost's directory, and change the host before it boots.
const (
	// packageLayout moves lockrun to /usr/bin, where the deb and the rpm install it.
	packageLayout = `mkdir real/bin usr-bin; (cd /usr/bin; printf '%s\0' *) | grep -zvx lockrun | sed -z "s|^|$PWD/real/bin/|" | xargs -0 ln -st usr-bin
mv bin/lockrun usr-bin`

	// withAppUser adds a user who may read the password only through a secondary group.
	withAppUser = `echo app:*:4001:4001::/var/lib:/bin/sh >>etc/passwd
rm etc/group; printf 'root:x:0:\napp:x:4001:\nsecrets:x:4002:app\n' >etc/group; grep ^crontab: /etc/group >>etc/group
chmod 755 . ..; chmod 1777 lib; chgrp 4002 etc/lockrun/db.pass; `

	asApp         = "setpriv --reuid app --regid app --init-groups "
	checkOwn      = "crontab -l | lockrun crontab --check"
	checkSystem   = "lockrun crontab --check --system /etc/cron.d/shop"
	installSystem = "install -m 644 line /etc/cron.d/shop"
	wouldNotFind  = "not in the PATH .*; write /usr/local/bin/lockrun instead; if --apply installed the line"
)

// installedLine is a crontab with one job. In its text, JOB stands for lockrun's last arguments.
type installedLine struct {
	name, text string
	setup      string
	install    string // installs the file "line"; by default as root's crontab
	check      string // checkOwn by default

	runs    bool
	failure string // matches the report of --check; "" if the check passes
}

var installedLines = []installedLine{
	{name: "full path", text: "0 2 * * * /usr/local/bin/lockrun -b prod JOB", runs: true},
	{name: "missing path", text: "0 2 * * * /opt/none/lockrun -b prod JOB", failure: "/opt/none/lockrun does not exist.*; write /usr/local/bin/lockrun instead"},
	{name: "missing path after cd", text: "0 2 * * * cd /etc && '/opt/no ne/lockrun' -b prod JOB", failure: "/opt/no ne/lockrun does not exist"},
	{name: "missing path at reboot", text: "@reboot /opt/none/lockrun -b prod -k k -- touch /var/lib/ran", failure: "does not exist"},
	{name: "path as a pattern", text: "0 2 * * * /usr/loc*/bin/lockrun -b prod JOB", runs: true},

	{name: "bare", text: "0 2 * * * lockrun -b prod JOB", failure: wouldNotFind},
	{name: "bare below SHELL", text: "SHELL=/bin/sh\n0 2 * * * lockrun -b prod JOB", failure: wouldNotFind},
	{name: "bare below bash", text: "SHELL=/bin/bash\n0 2 * * * cd /etc; lockrun -b prod JOB", failure: wouldNotFind},
	{name: "bare below a short PATH", text: "PATH=/usr/bin:/bin\n0 2 * * * lockrun -b prod JOB", failure: wouldNotFind},
	{name: "bare with PAM's PATH", text: "0 2 * * * lockrun -b prod JOB", setup: "echo PATH=/usr/local/bin:/usr/bin >etc/environment", failure: wouldNotFind},
	{name: "bare below a long PATH", text: "PATH=/usr/local/bin:/usr/bin:/bin\n0 2 * * * lockrun -b prod JOB", runs: true},
	{name: "bare below a relative PATH", text: "PATH=.:/usr/bin\n0 2 * * * cd /usr/local/bin && lockrun -b prod JOB", runs: true},
	{name: "bare below BASH_ENV", text: "SHELL=/bin/bash\nBASH_ENV=/etc/path\n0 2 * * * lockrun -b prod JOB", setup: "echo PATH=/usr/local/bin:/usr/bin >etc/path", runs: true},
	{
		name: "bare below another shell", text: "SHELL=/etc/login\n0 2 * * * lockrun -b prod JOB", runs: true,
		setup: `printf '#!/bin/sh\nPATH=/usr/local/bin:$PATH exec sh "$@"\n' >etc/login; chmod +x etc/login`,
	},
	{name: "bare with the package", text: "0 2 * * * lockrun -b prod JOB", setup: packageLayout, runs: true},

	{name: "misspelt store", text: "0 2 * * * /usr/local/bin/lockrun -b prdo JOB", failure: `defines \[backends.prdo\]`},
	{name: "no store", text: "0 2 * * * /usr/local/bin/lockrun JOB", failure: "no store is selected"},
	{name: "conflicting options", text: "0 2 * * * /usr/local/bin/lockrun -b prod --replace --standby 1m JOB", failure: "would not start the job: .*--replace"},
	{name: "store from the crontab", text: "LOCKRUN_BACKEND=prod\n0 2 * * * /usr/local/bin/lockrun JOB", runs: true},
	{name: "store from /etc/environment", text: "0 2 * * * /usr/local/bin/lockrun JOB", setup: "echo LOCKRUN_BACKEND=prod >etc/environment", runs: true},
	{name: "store from a profile", text: "0 2 * * * . /etc/profile; /usr/local/bin/lockrun JOB", setup: "echo export LOCKRUN_BACKEND=prod >etc/profile", runs: true},
	{name: "converted line with a profile", text: "SHELL=/bin/bash\nBASH_ENV=/etc/profile\n0 2 * * * /usr/local/bin/lockrun -k k --schedule '0 2 * * *' -c 'touch /var/lib/ran'", setup: "echo export LOCKRUN_BACKEND=prod >etc/profile", runs: true},
	{
		name: "store from a file that the caller does not read", text: "0 2 * * * /usr/local/bin/lockrun -b prod JOB", runs: true,
		setup: `mkdir -p "$1/.config/lockrun"; mv etc/lockrun/config.toml "$1/.config/lockrun"`, check: "export HOME=/etc; " + checkOwn,
	},

	{name: "system crontab", text: "0 2 * * * root /usr/local/bin/lockrun -b prod JOB", install: installSystem, check: checkSystem, runs: true},
	{name: "misspelt store in a system crontab", text: "0 2 * * * root /usr/local/bin/lockrun -b prdo JOB", install: installSystem, check: checkSystem, failure: "prdo"},
	{
		name: "denied password", text: "0 2 * * * /usr/local/bin/lockrun -b prod JOB", failure: "cannot read the password_file /etc/lockrun/db.pass",
		setup: withAppUser, install: "crontab -u app line", check: asApp + "sh -c '" + checkOwn + "'",
	},
	{
		name: "denied password of the record store", text: "0 2 * * * app /usr/local/bin/lockrun -b sqlite:///var/lib/db --record prod JOB",
		setup: withAppUser, install: installSystem, check: asApp + checkSystem, failure: "cannot read the password_file",
	},
	{
		name: "password through a group", text: "0 2 * * * app /usr/local/bin/lockrun -b prod JOB", runs: true,
		setup: withAppUser + "chmod 640 etc/lockrun/db.pass", install: installSystem, check: asApp + checkSystem,
	},
	{
		name: "password through a group that the caller has just joined", text: "0 2 * * * app /usr/local/bin/lockrun -b prod JOB", runs: true,
		setup: withAppUser + "chmod 640 etc/lockrun/db.pass", install: installSystem, check: "setpriv --reuid app --regid app --clear-groups " + checkSystem,
	},
	{
		name: "password that only the caller is denied", text: "0 2 * * * root /usr/local/bin/lockrun -b prod JOB", runs: true,
		setup: withAppUser, install: installSystem, check: asApp + checkSystem,
	},

	// The check cannot tell that these lines are meant to work as they do.
	{name: "fallback", text: "0 2 * * * /opt/none/lockrun -b prod JOB || /usr/local/bin/lockrun -b prod JOB", runs: true, failure: "does not exist"},
	{name: "fallback marked ok", text: "# lockrun: ok\n0 2 * * * /opt/none/lockrun -b prod JOB || /usr/local/bin/lockrun -b prod JOB", runs: true},
	{name: "dead line marked skip", text: "# lockrun: skip\n0 2 * * * /opt/none/lockrun -b prdo JOB"},
}

// check runs a command line with crontab --check, and returns its errors, which are "" only if it
// succeeds, and its warnings.
func (h *cronHost) check(line string) (report, warnings string) {
	h.t.Helper()

	var stderr strings.Builder
	cmd := h.inside(line)
	cmd.Stderr = &stderr

	out, _ := cmd.Output()
	if code := cmd.ProcessState.ExitCode(); code != min(len(out), 1) {
		h.t.Errorf("%s exits %d: %s%s", line, code, out, stderr.String())
	}
	return string(out), stderr.String()
}

// TestCheckAgreesWithCron gives each line a host with a real cron, and compares the verdict of
// crontab --check with what cron does. All hosts share one tick.
func TestCheckAgreesWithCron(t *testing.T) {
	tier.Only(t, tier.Tools)
	t.Parallel()
	need(t, "root", "unshare", "cron", "bash", "setpriv")

	redis := testserver.StartRedis(t, testserver.RedisConfig{Password: storePassword})
	var hosts []*cronHost
	add := func(setup string) *cronHost {
		url := fmt.Sprintf("redis://%s?prefix=host%d:", redis.Addr(), len(hosts))
		config := "backend_timeout = '50s'\n" + strings.ReplaceAll(blocksOf(t, "README.md", "toml")[0], readmeStore, url)

		home := t.TempDir()
		h := newCronHost(t, "web-1", home, config)
		h.bash("set -e; "+setup, home).wants(0)
		hosts = append(hosts, h)
		return h
	}

	// The lines are due every minute, so that the tick can be chosen after the slow setup.
	expand := strings.NewReplacer("JOB", "--key k --schedule '* * * * *' -- touch /var/lib/ran", "0 2 * * *", "* * * * *")
	for _, l := range installedLines {
		h := add(l.setup)
		testutil.WriteFile(t, h.file("line"), expand.Replace(l.text)+"\n", 0o600)
		h.mustRun(cmp.Or(l.install, "crontab line"))

		report, warnings := h.check(cmp.Or(l.check, checkOwn))
		if (report == "") != (l.failure == "") || !regexp.MustCompile(l.failure).MatchString(report) || (report != "" && warnings != "") {
			t.Errorf("%s: --check reports %q, want %q; it warns %q", l.name, report, l.failure, warnings)
		}
	}

	withJob := packageLayout + `; printf '#!/bin/sh\ntouch /var/lib/ran\n' >"$1/job.sh"; chmod +x "$1/job.sh"`
	unchanged, corrected := add(withJob), add(withJob)
	fleet{hosts: []*cronHost{unchanged, corrected}}.install(expand.Replace(blocksOf(t, "README.md", "crontab")[0]))

	readmeCheck := blocksOf(t, "README.md", "shell after=prefixed")[0]
	report, _ := corrected.check(readmeCheck)
	if m := regexp.MustCompile(`^line 1: (\S+) does not exist.*; write (\S+) instead`).FindStringSubmatch(report); m == nil {
		t.Errorf("with the package, the README's check reports %q", report)
	} else {
		corrected.mustRun(fmt.Sprintf("crontab -l | sed 's|%s|%s|' | crontab -; %s", m[1], m[2], readmeCheck))
	}

	// Allow every cron to start before the tick.
	tick := time.Now().UTC().Add(10*time.Second + time.Minute).Truncate(time.Minute)
	time.Sleep(time.Until(tick.Add(-time.Minute)))
	for _, h := range hosts {
		h.boot(tick.Minute())
	}
	time.Sleep(time.Until(tick))

	wantRun := func(name string, h *cronHost, want bool) {
		if !eventually(waitLimit, h.finished) {
			t.Fatalf("%s: cron has not finished; it mailed %q", name, h.mail())
		}
		if _, err := os.Stat(h.file("lib/ran")); (err == nil) != want {
			t.Errorf("%s: the job ran: %t; cron mailed %q", name, err == nil, h.mail())
		}
	}
	for i, l := range installedLines {
		wantRun(l.name, hosts[i], l.runs)
	}
	wantRun("the README's line with the package", unchanged, false)
	wantRun("the README's line after the remedy", corrected, true)
}

func TestCheckFailsForADeadLineOnlyIfItIsInstalled(t *testing.T) {
	tier.Only(t, tier.Tools)
	t.Parallel()
	need(t, "root", "unshare", "cron", "bash")

	h := newCronHost(t, "web-1", t.TempDir(), "[backends.prod]\nurl = 'sqlite:///var/lib/prod.db'\n")
	const dead = "lockrun -b prdo --key k --schedule @daily -- true\n"
	for _, file := range []string{"spool/crontabs/root", "spool/crontabs/other", "jobs.cron"} {
		testutil.WriteFile(t, h.file(file), "@daily "+dead, 0o600)
	}
	for _, file := range []string{"etc/crontab", "etc/cron.d/shop", "etc/cron.d/old.dpkg-old", "etc/cron.d/writable", "image/etc/cron.d/shop"} {
		testutil.Check(t, os.MkdirAll(filepath.Dir(h.file(file)), 0o755))
		testutil.WriteFile(t, h.file(file), "@daily root "+dead, 0o644)
	}
	testutil.Check(t, os.Chmod(h.file("etc/cron.d/writable"), 0o666))

	const check = "lockrun crontab --check "
	for line, isInstalled := range map[string]bool{
		checkOwn:                                true,
		checkSystem:                             true,
		check + "--system /etc/crontab":         true,
		check + "/var/spool/cron/crontabs/root": true,
		"bash -c '" + check + "<(crontab -l)'":  true,

		check + "jobs.cron":                         false,
		"(echo; crontab -l) | " + check:             false,
		check + "/var/spool/cron/crontabs/other":    false,
		check + "--system /etc/cron.d/old.dpkg-old": false,
		check + "--system /etc/cron.d/writable":     false,
		check + "--system image/etc/cron.d/shop":    false,
	} {
		report, warnings := h.check(line)
		hasBothErrors := strings.Contains(report, "prdo") && strings.Contains(report, "PATH") && warnings == ""
		onlyWarns := report == "" && strings.Contains(warnings, "PATH")
		if (isInstalled && !hasBothErrors) || (!isInstalled && !onlyWarns) {
			t.Errorf("%s reports %q and warns %q", line, report, warnings)
		}
	}

	// Cron's job does not read a config file that only the caller has, and a crontab program that
	// hangs leaves the input unknown.
	h.mustRun(`mkdir -p own/lockrun hanging; echo "backends.x.url = 'sqlite:///x'" >own/lockrun/config.toml
printf '#!/bin/sh\nexec sleep 600\n' >hanging/crontab; chmod +x hanging/crontab`)
	for _, call := range []string{
		"LOCKRUN_CONFIG=$PWD/own/lockrun/config.toml " + check,
		"XDG_CONFIG_HOME=$PWD/own " + check,
		check + "--config own/lockrun/config.toml",
		"PATH=$PWD/hanging:$PATH LOCKRUN_BACKEND_TIMEOUT=1s " + check,
	} {
		if report, _ := h.check("crontab -l | " + call); strings.Contains(report, "prdo") {
			t.Errorf("%s reports %q", call, report)
		}
	}

	// Under sudo -E, lockrun ignores the other user's config file, and so reads what cron's job reads.
	h.mustRun("mkdir -p alice/.config; cp -r own/lockrun alice/.config; chown -R 4242 alice")
	if report, _ := h.check("export HOME=$PWD/alice; unset XDG_CONFIG_HOME; " + checkSystem); !strings.Contains(report, "prdo") {
		t.Errorf("with another user's home, --check reports %q", report)
	}

	// A binary outside the standard directories is no remedy, and applying the source file again
	// corrects a converted line.
	h.mustRun(`export XDG_STATE_HOME=/var/lib; echo '@daily true # lockrun: -b prod -k k' >jobs.cron; crontab -r
mkdir build; ln -s /usr/local/bin/lockrun build; build/lockrun crontab --apply --quiet jobs.cron >/dev/null; mv build moved`)
	if report, _ := h.check("crontab -l | moved/" + check); !strings.Contains(report, "; write /usr/local/bin/lockrun instead;") {
		t.Errorf("--check reports %q", report)
	}
	h.mustRun("XDG_STATE_HOME=/var/lib lockrun crontab --apply --quiet jobs.cron >/dev/null; " + checkOwn)
}
