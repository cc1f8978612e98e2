package crontab

import (
	"slices"
	"strings"
	"testing"
)

func TestStrays(t *testing.T) {
	const dump = "@daily pg_dump shop | gzip >shop.gz"
	shared := mustWrap(t, keyed("./manage.py send"), options)
	source := "\n" + keyed("./manage.py send")

	for _, c := range []struct{ installed, source, strays string }{
		{"@daily ./manage.py send\n30 3 * * * backup.sh\n@weekly certbot renew\n@reboot tunnel", source, "backup.sh,certbot renew,tunnel"},
		{"@daily ./manage.py send\n@daily ./manage.py backup", source, "manage.py backup"},
		{shared + "@hourly added-by-hand", source, "added-by-hand"},
		{"0~30 3 * * * backup.sh", source, "backup.sh"},
		{"@daily backup.sh", "#@daily backup.sh" + source, "backup.sh"},
		{"@reboot tunnel b", "@reboot tunnel a", "tunnel"},
		{"@daily backup.sh /srv/db", "# lockrun: --key backup\n@daily backup.sh /srv/web", "backup.sh /srv/db"},
		{"@daily backup.sh --dir=/srv/db", "@daily backup.sh --dir=/srv/web # lockrun: skip", "backup.sh"},
		{"@daily backup.sh $CRM", "@daily backup.sh $SHOP", "backup.sh"},
		{"@daily cd /srv/crm && ./backup", "@daily cd /srv/shop && ./backup", "backup in /srv/crm"},
		{"@daily touch a", "@daily touch b", "touch"},
		{"@daily pg_dump crm", "@daily pg_dump shop", "pg_dump"},
		{"@daily backup.sh", "@hourly backup.sh --db", "backup.sh"},
		{"@daily cd a && ./sync\n@hourly ./sync", "@daily cd a && ./sync", "sync"},
		{"@daily export.sh --shard 1", keyed("export.sh --shard 2"), "export.sh"},
		{"@daily export.sh --shard=1", keyed("export.sh --shard=2"), "export.sh"},
		{"@daily export.sh -s1", keyed("export.sh -s2"), "export.sh"},
		{"@daily SHARD=1 export.sh", keyed("SHARD=2 export.sh"), "export.sh"},
		{"@daily export.sh --shard 1 --of 2", keyed("export.sh --shard 2 --of 2"), "export.sh"},
		{"@daily export.sh --shard 2 --of 2", keyed("export.sh --shard 1 --of 2"), "export.sh"},
		{"@daily export.sh --us", keyed("export.sh --eu"), "export.sh"},
		{"@daily export.sh --us", "# lockrun: --key export\n@daily ./nightly", "export.sh"},

		// Edits that lockrun advises.
		{dump, "SHELL=/bin/bash\n" + keyed("set -o pipefail; pg_dump shop | gzip >shop.gz"), ""},
		{"@daily sh -c 'a | b'", keyed("bash -o pipefail -c 'a | b'"), ""},
		{"@daily a && grep x log", keyed("a && { grep x log || test $? = 1; }"), ""},
		{"@daily a; cleanup", keyed("a; rc=$?; cleanup; exit $rc"), ""},
		{"@daily nohup ./import.sh >/dev/null &", keyed("./import.sh >>/var/log/import.log 2>&1"), ""},
		{"@daily setsid -f ./import.sh", keyed("./import.sh"), ""},
		{`@daily if [ $(date +\%d -d tomorrow) = 01 ]; then a; fi`, keyed(adviceTick + ` if [ $(date +\%d -d "+1 day $tick") = 01 ]; then a; fi`), ""},
		{"@daily timeout -s KILL 1h flock -n /tmp/lock a", keyed("a"), ""},
		{"@daily a &>out", keyed("a >out 2>&1"), ""},
		{"@daily a $(date +%F)", keyed(`a $(date +\%F)`), ""},
		{"0 1 * * * dump >d\n0 2 * * * upload d", "0 1 * * * dump >d && upload d", ""},
		{dump, "# lockrun: --key pg_dump\n@daily ./nightly", ""},
		{"@daily backup.sh", `@daily [ "$(uname -n)" = a ] || exit 0; backup.sh # lockrun: skip`, ""},
		{"* * * * * cd app && ./worker", "# lockrun: ok\n* * * * * cd app && lockrun -b prod --key worker -- ./worker", ""},

		// Other ordinary changes.
		{"@daily ./send --days 1 # nightly", keyed("/srv/send --all --days=1"), ""},
		{"@daily nice -n 10 timeout --signal KILL 60 flock --wait 5 lock ./send 1", keyed("./send 1"), ""},
		{"@daily cronic ./send --all", keyed("./send --all -v"), ""},
		{"@daily sleep 30; ./send >/dev/null 2>&1", keyed("./send"), ""},
		{"@daily sleep 30; curl -s https://example.org/ping", keyed("curl -fs https://example.org/ping"), ""},
		{"@daily curl -sm 10 https://example.org/cron", keyed("curl -fsm10 https://example.org/cron"), ""},
		{"@daily ./send", "@hourly ./send", ""},
		{"@reboot tunnel a", "@reboot sleep 30; tunnel a -v", ""},
		{shared + "@reboot tunnel a\n@reboot old", "@reboot tunnel b" + source, ""},
		{shared + "@hourly ./manage.py  send # by the installer", source, ""},
		{mustWrap(t, keyed("set -o pipefail; a | b"), options) + "@daily a | b", keyed("set -o pipefail; a | b"), ""},
		{"# lockrun: skip\n@daily tidy\n@daily rotate # lockrun: skip\n# lockrun: ok\n@reboot up", source, ""},
		{shared + "@daily lockrun -k a -- a\n0 0 31 2 * never", "@hourly other", ""},
	} {
		var got []string
		changes, _ := Compare(c.installed, mustWrap(t, c.source, options), options)
		for _, change := range changes {
			if change.Stray {
				got = append(got, change.Name)
			}
		}

		if strings.Join(got, ",") != c.strays {
			t.Errorf("from\n%s\nto\n%s\ngot the strays %q, want %q", c.installed, c.source, got, c.strays)
		}
	}
}

func TestLockOnDetachedWork(t *testing.T) {
	isRefused := func(installed, source string) bool {
		changes, _ := Compare(installed, mustWrap(t, source, options), options)
		return slices.ContainsFunc(changes, func(c Change) bool { return c.Detaches })
	}

	for _, command := range []string{
		"nohup ./a &", "cd /srv && /usr/bin/nohup php a >log 2>&1 &", "(nohup a &)", "sh -c 'nohup a &'", "nohup sh -c 'a &'", "sh -c 'nohup a' &",
		"setsid -f ./a", "setsid a -w", "timeout -s KILL 1h setsid a", "setsid -w a &", "setsid sh -c a", "b; sudo -u app setsid --fork a",
	} {
		source := keyed(command)
		if !isRefused("", source) || !isRefused("@daily "+command, source) || !isRefused(mustWrap(t, keyed("b"), options), source) {
			t.Errorf("%s gets a lock", command)
		}
		if isRefused(mustWrap(t, source, options), source+" # lockrun: --ttl 5m") {
			t.Errorf("%s is refused although it has a lock already", command)
		}
		for _, remedy := range []string{"ok", "skip", "--descendants wait"} {
			if isRefused("", "@daily "+command+" # lockrun: "+remedy) {
				t.Errorf("%s is refused despite %s", command, remedy)
			}
		}
		if _, findings := Adopt(source, options); strings.Count(reportOf(findings), skipIfService) != 1 {
			t.Errorf("%s: --adopt reports %v", command, findings)
		}
	}

	for _, command := range []string{
		"a &", "nohup a", "nohup a; b &", "b & nohup a", "nohup a & wait", "setsid -w a", "setsid -fw a", "setsid --wait a", "echo nohup setsid &",
		"nohup lockrun -k a -- a &",
	} {
		if isRefused("", "@daily "+command) {
			t.Errorf("%s is refused", command)
		}
	}
}

func TestServiceMayLoseItsSchedule(t *testing.T) {
	const byHand = "# lockrun: ok\n* * * * * lockrun -b prod --key worker -- ./worker"

	changes, findings := Compare(mustWrap(t, "* * * * * ./worker # lockrun: --key worker", options), mustWrap(t, byHand, options), options)
	if len(changes) != 1 || changes[0].Detail != "schedule, now none" || len(findings) > 0 {
		t.Errorf("got %+v, %v", changes, findings)
	}
}
