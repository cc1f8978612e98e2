package crontab

import (
	"slices"
	"strings"
	"testing"
)

const otherJob = "@hourly ./send # lockrun: --key send\n"

// refusalsOf returns the faults for which --apply would refuse to replace installed with source.
func refusalsOf(t *testing.T, installed, source string, o Options) string {
	t.Helper()
	o.ForThisHost, o.Source = true, source

	_, findings := Compare(installed, mustWrap(t, source, o), o)
	return reportOf(slices.DeleteFunc(findings, func(f Finding) bool { return f.Severity != Fault }))
}

// wantRefused checks that only the introduction of the faulty line is refused, with the text want.
func wantRefused(t *testing.T, line, want string, o Options) {
	t.Helper()
	source := line + "\n" + otherJob

	for _, installed := range []string{otherJob, mustWrap(t, otherJob, o)} {
		if got := refusalsOf(t, installed, source, o); strings.Count(got, "\n") != 1 || !strings.Contains(got, want) {
			t.Errorf("%s\ngot %q, want %s", line, got, want)
		}
	}

	for name, got := range map[string]string{
		"a new host":     refusalsOf(t, "MAILTO=ops\n", source, o),
		"ok":             refusalsOf(t, otherJob, strings.Replace(source, "@", "# lockrun: ok\n@", 1), o),
		"the same file":  refusalsOf(t, mustWrap(t, source, o), source, o),
		"another option": refusalsOf(t, mustWrap(t, source, o), "MAILTO=ops\n# lockrun: defaults --timeout 1h\n"+source, o),
	} {
		if got != "" {
			t.Errorf("%s\nis refused despite %s: %s", line, name, got)
		}
	}
}

func wantAccepted(t *testing.T, o Options, lines ...string) {
	t.Helper()
	for _, line := range lines {
		if got := refusalsOf(t, otherJob, otherJob+line, o); got != "" {
			t.Errorf("%s\ngot %s", line, got)
		}
	}
}

func TestJobThatWouldNotStartIsRefused(t *testing.T) {
	o := configured(t)

	for line, want := range map[string]string{
		"@daily job # lockrun: -b prdo":           "[backends.prdo]",
		"@daily job # lockrun: --record prdo":     "[backends.prdo]",
		"@daily lockrun -k a -b prdo -- job":      "[backends.prdo]",
		"@reboot lockrun -k a -b prdo -- job":     "[backends.prdo]",
		"@daily lockrun -k a --ttl 45x -- job":    `--ttl "45x"`,
		"@daily lockrun -k a --tll 1m -- job":     "unknown option --tll",
		"@daily lockrun -k a --standby 1h -- job": "--standby needs",
	} {
		wantRefused(t, line, want, o)
	}

	jobs := otherJob + "@daily a\n@daily b"
	if got := refusalsOf(t, mustWrap(t, jobs, o), "LOCKRUN_BACKEND=prdo\n"+jobs, o); !strings.HasPrefix(got, "2 ") || !strings.HasSuffix(got, "(also lines 3, 4)\n") {
		t.Errorf("a variable changes the store: got %q", got)
	}

	const job = "@daily job # lockrun: -b elsewhere"
	wantAccepted(t, o,
		"LOCKRUN_CONFIG=/srv/lockrun.toml\n"+job, "HOME=/srv\n"+job, "SHELL=/bin/zsh\n"+job, job+" --config /srv/lockrun.toml",
		"@daily . ~/.profile; lockrun -k a -b elsewhere -- job",
		"@daily lockrun --lockfile=/tmp/a.lock -- job", "@daily lockrun --quiet -L /tmp/a.lock -- job",
		"@daily lockrun -k a -b elsewhere -- job # lockrun: skip",
	)

	o.HasOtherSettings = func(string) bool { return true }
	wantAccepted(t, o, job)
}

func TestLockOnLocalJobIsRefused(t *testing.T) {
	o := configured(t)
	o.Host.Name = "web-1.example.org"

	const onlySkip = markSkip + "\n"
	for command, want := range map[string]string{
		"certbot renew": onlySkip,
		"cronic timeout -s KILL 1h certbot renew":     onlySkip,
		"docker exec proxy certbot renew":             onlySkip,
		"find /tmp -mtime +7 -delete":                 onlySkip,
		"echo 3 >/proc/sys/vm/drop_caches":            onlySkip,
		"service agent status || service agent start": onlySkip,
		"pgrep agent || sudo systemctl start agent":   onlySkip,
		"systemctl restart agent":                     onlySkip,

		// With skip alone, every host would run a oneshot unit.
		"systemctl start invoices.service":          markSkip + waitForUnit,
		"sudo systemctl start invoices 2>/dev/null": markSkip + waitForUnit,

		// With skip alone, every host would charge the cards.
		"./charge_cards && systemctl reload nginx": skipOrOK,
	} {
		wantRefused(t, "@daily "+command, want, o)

		if refusalsOf(t, "@daily "+command, "@daily "+command, o) == "" {
			t.Errorf("%s gets its first lock", command)
		}
		if _, findings := Adopt("@daily "+command, o); !strings.Contains(reportOf(findings), markSkip) {
			t.Errorf("%s: --adopt reports %v", command, findings)
		}
	}

	const onSQLite = "@daily certbot renew # lockrun: -b sqlite:///srv/locks.db"
	wantAccepted(t, o, onSQLite,
		"@daily certbot renew # lockrun: skip",
		"@daily certbot renew # lockrun: --key certbot-web-1",
		"@daily lockrun --key certbot-$(hostname) -- certbot renew",
		"@daily /opt/lockrun --key certbot-www --schedule @daily -c 'certbot renew'",
		"@daily ssh db systemctl start agent",
		"@daily systemctl -H db start agent",
		"@daily systemctl start --wait report",
		"@daily ./report start && touch /run/report.done",
	)
	wantAccepted(t, withoutFlags(), "@daily certbot renew") // the embedded store

	if refusalsOf(t, mustWrap(t, onSQLite, o), "@daily certbot renew", o) == "" {
		t.Error("the job moves from SQLite to a shared store")
	}
	if _, findings := Wrap("@daily service agent start", options); len(findings) > 0 {
		t.Errorf("an installed line draws the new warning %v", findings)
	}
}

func TestLineThatReinstallsCrontabIsRefused(t *testing.T) {
	o := configured(t)

	for _, line := range []string{
		"@daily crontab /srv/app.cron",
		"@daily crontab /srv/app.cron # lockrun: skip",
		"@reboot /usr/bin/crontab /srv/app.cron",
		"@daily cronic crontab /srv/app.cron",
		"@daily cronic sh -c 'cd /srv && git pull && crontab app.cron'",
		"@daily cat /srv/cron/* | crontab -",
		"@daily crontab </srv/app.cron",
		"@daily crontab -l >old; crontab /srv/app.cron",
		"@daily crontab -l | cmp -s - /srv/app.cron || crontab /srv/app.cron",
	} {
		wantRefused(t, line, reinstalls, o)

		if refusalsOf(t, line+"\n"+otherJob, line+"\n"+otherJob, o) == "" {
			t.Errorf("%s survives the first lock", line)
		}
		if _, findings := Adopt(line+"\n"+otherJob, o); !strings.Contains(reportOf(findings), reinstalls) {
			t.Errorf("%s: --adopt reports %v", line, findings)
		}
		if _, findings := Wrap(line+"\n"+otherJob, o); strings.Contains(reportOf(findings), reinstalls) {
			t.Errorf("%s draws a new warning", line)
		}

		changes, _ := Compare(line, "@daily lockrun crontab --apply /srv/jobs.cron # lockrun: skip", o)
		if slices.ContainsFunc(changes, func(c Change) bool { return c.Stray }) {
			t.Errorf("%s is missing after the remedy", line)
		}
	}

	wantAccepted(t, o,
		"@daily crontab -l >copy",
		"@daily crontab -l | grep -v old | crontab -",
		"@daily crontab -l | sed /old/d >new && crontab new",
		"@daily crontab -l | tee new && crontab new",
		"@daily lockrun crontab /srv/app.cron | crontab -",
		"@daily /opt/lockrun crontab --apply /srv/app.cron # lockrun: skip",
		"@daily crontab -u pi /srv/pi.cron",
		"@daily crontab /srv/pi.cron -upi",
		"@daily su pi -c 'crontab /srv/pi.cron'",
		"@daily sudo -u pi crontab /srv/pi.cron",
		"@daily ssh pi crontab - </srv/pi.cron",
		"@daily docker exec web sh -c 'crontab /app.cron'",
		"@daily ./manage.py crontab add",
		"@daily php crontab run",
		"@daily /srv/app/bin/crontab run",
	)

	if got := refusalsOf(t, otherJob, "@reboot crontab /srv/app.cron", o); got != "" {
		t.Errorf("a crontab without locks: got %s", got)
	}
	o.System = true
	if got := refusalsOf(t, "@daily pi a", "@daily pi crontab /srv/pi.cron", o); got != "" {
		t.Errorf("a system crontab: got %s", got)
	}
}
