package testscripts

import (
	"regexp"
	"testing"

	"github.com/lockrun/lockrun/internal/testkit/tier"
)

// TestSystemCrontabTargetChecks needs a host with a private /etc and a non-root user.
func TestSystemCrontabTargetChecks(t *testing.T) {
	tier.Only(t, tier.Tools)
	t.Parallel()
	need(t, "root", "unshare", "cron", "bash", "setpriv")

	const config = "[backends.prod]\nurl = 'sqlite:///var/lib/prod.db'\n[backends.secret]\nurl = 'redis://127.0.0.1:1'\npassword_file = '/etc/pass'\n"

	// Other users cannot access the test's directories, so copy the files that they need into the
	// host.
	const setUp = `umask 022; cp -L /usr/local/bin/lockrun /run/lockrun; rm /etc/group /etc/nsswitch.conf; cd /run
export HOME=/run PATH=/run:$PATH
printf 'www:*:33:33::/:/bin/sh\n' >>/etc/passwd
printf 'root:*:0:\nwww:*:33:\n' >/etc/group
printf '# lockrun: defaults -b prod --prefix shop/\n0 3 * * * www report # lockrun: -k report\n' >source
as_www() { setpriv --reuid 33 --regid 33 --clear-groups env HOME=/run/www "$@"; }
mkdir /run/www; chown 33 /run/www
apply='lockrun crontab --apply --system source --to'
set +e
`
	const installed = `(new|changed) .*\nlockrun: installed.*\n(lockrun: the SQLite file .* does not exist yet, .*\n)?`

	const (
		initStore = `sed -i s,/var/lib/prod.db,/run/prod.db, /etc/lockrun/config.toml; lockrun init -b prod; `
		countJobs = ` lockrun status -b prod --json | grep -c shop/report`
	)

	for name, c := range map[string]struct{ script, says string }{
		"an ordinary file":      {`$apply /etc/cron.d/shop; $apply /etc/cron.d/shop`, installed + `nothing changes\n`},
		"the main file":         {`echo '0 3 * * * www report' >/etc/crontab; $apply /etc/crontab`, installed},
		"a symlinked directory": {`ln -s /etc/cron.d live; $apply live/shop; $apply live/shop`, installed + `nothing changes\n`},

		"a relative name": {`$apply shop`, `lockrun: warning: this host's cron does not read /run/shop; .*\n` + installed},
		"a script": {`mkdir /etc/cron.daily; printf '#!/bin/sh\nreport\n' >/etc/cron.daily/shop; $apply /etc/cron.daily/shop; echo $?; cat /etc/cron.daily/shop`,
			`lockrun: nothing was changed: /etc/cron.daily/shop is not a system crontab; .*\n1\n#!/bin/sh\nreport\n`},
		"a file of variables": {`echo LANG=C >/etc/environment; $apply /etc/environment`, `.* is not a system crontab; .*\n`},
		"with --force": {`echo /bin/sh >/etc/shells; $apply /etc/shells --force >/dev/null`,
			`lockrun: warning: this host's cron does not read /etc/shells; .*\nlockrun: installed.*\n`},
		"a user's crontab": {`$apply /var/spool/cron/crontabs/www; ls /var/spool/cron/crontabs`, `.* is a user's crontab, .*\n`},

		"root's file, by another user": {`chmod 777 /etc/cron.d; $apply /etc/cron.d/shop; as_www $apply /etc/cron.d/shop`,
			installed + `.* would no longer belong to root, .*\n`},
		"a new file of another user": {`chmod 777 /etc/cron.d; sed -i 's/-b prod/-b sqlite:\/\/\/run\/www\/db/' source; as_www $apply /etc/cron.d/shop`,
			`lockrun: warning: cron ignores /etc/cron.d/shop unless it belongs to root; .*\n` + installed},
		"a link": {`echo '0 3 * * * www report' >plain; ln -s /run/plain /etc/cron.d/shop; $apply /etc/cron.d/shop`,
			`lockrun: warning: /etc/cron.d/shop is a symbolic link and will be replaced by a regular file; its target /run/plain is left unchanged\n` + installed},

		"the plain job in another file": {`printf '0 3 * * * root report\n0 3 * * * www  report\n' >/etc/crontab; $apply /etc/cron.d/shop`,
			`lockrun: warning: line 2 of /etc/crontab runs the job "shop/report" too, .*; if it does the same work, remove that line\n` + installed},

		"a private program":     {`chmod 700 /run/lockrun; $apply /etc/cron.d/shop`, `.* line 2: "www" cannot start /run/lockrun, .*\n` + installed},
		"a private config file": {`chmod 700 /etc/lockrun; $apply /etc/cron.d/shop`, `.* "www" cannot read /etc/lockrun/config.toml, .*\n` + installed},
		"a private password": {`sed -i s/prod/secret/ source; echo a >/etc/pass; chmod 640 /etc/pass; $apply /etc/cron.d/shop 2>&1 | grep warning
			chgrp 33 /etc/pass; $apply /etc/cron.d/shop`, `.* "www" cannot read /etc/pass, .*\nnothing changes\nlockrun: cannot record the schedules .*\n`},

		"the store expects another user's job": {initStore + `$apply /etc/cron.d/shop;` + countJobs, installed + `1\n`},
		"but not if that user has a config file": {initStore + `sed -i '/^www/s,:/:,:/run/www:,' /etc/passwd; mkdir -p www/.config/lockrun; : >www/.config/lockrun/config.toml
			$apply /etc/cron.d/shop;` + countJobs, installed + `0\n`},
		"or if the line names one": {initStore + `: >www/own.toml; sed -i 's,-k report,& --config /run/www/own.toml,' source
			$apply /etc/cron.d/shop;` + countJobs, installed + `0\n`},
		"or if another file has a second schedule": {initStore + `sed 's/^0 3/0 4/' source | lockrun crontab --system >/etc/cron.d/other
			$apply /etc/cron.d/shop 2>/dev/null;` + countJobs, `new .*\n0\n`},

		"a private source": {`chmod 600 source; $apply /etc/cron.d/a; lockrun crontab --apply --system - --to /etc/cron.d/b <source
			chmod 644 source; $apply /etc/cron.d/c; umask 077; $apply /etc/cron.d/d; stat -c %a /etc/cron.d/?`,
			`(` + installed + `){4}600\n600\n644\n600\n`},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()

			output, _ := newCronHost(t, "web-1", "/", config).inside(setUp + c.script).CombinedOutput()
			if !regexp.MustCompile(`\A` + c.says + `\z`).Match(output) {
				t.Errorf("%s\nprinted\n%swant\n%s", c.script, output, c.says)
			}
		})
	}
}
