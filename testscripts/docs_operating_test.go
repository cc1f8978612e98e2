package testscripts

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/lockrun/lockrun/internal/schedule"
	"github.com/lockrun/lockrun/internal/testkit/testserver"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

// operatedJobs is the jobs.cron that docs/operating.md assumes.
const operatedJobs = recipeDefaults + `MAILTO=ops@example.org
# lockrun: --key backup
0 2 * * * ./backup
# lockrun: --key charge_cards --attempts 1 --ttl 10m
0 2 * * * ./manage.py charge_cards
`

// operating starts from a state in which the nightly backup has failed. The jobs move to PostgreSQL
// for the page's last sections, which are about the store's server.
func (d *document) operating() {
	d.withProd()
	d.program("backup", "echo saved 214 tables")
	testutil.WriteFile(d.t, d.home("backup"), "#!/bin/sh\nif mkdir once 2>/dev/null; then "+failingBackup+"; fi\necho saved 214 tables\n", 0o755)
	testutil.WriteFile(d.t, d.home("manage.py"), "#!/bin/sh\nif rm hang 2>/dev/null; then exec sleep 600; fi\necho charged 214 cards\n", 0o755)

	d.install(operatedJobs)
	d.shell("! lockrun retry shop/backup")

	var server *testserver.Postgres
	env := d.env
	d.setups = map[string]func(){
		"crash":     d.crashPayment,
		"duplicate": d.duplicateInvoices,
		"server": func() {
			d.interrupt("shell stop", "80")
			d.interrupt("shell unlock", "79")
			server = d.moveToPostgres()
			d.normalizer = strings.NewReplacer(server.Addr(), "db.example:5432")
		},
		"outage": func() {
			server.Kill()
			d.env = append(slices.Clone(env), "LOCKRUN_BACKEND_TIMEOUT=2s") // lockrun retries for the whole timeout
		},
		"restart": func() {
			server.Restart()
			d.env = env
		},
	}

	nightly, err := schedule.Parse("0 2 * * *")
	testutil.Check(d.t, err)
	tick := nightly.Before(time.Now()).UTC().Format(time.RFC3339)

	d.runReplacing("6h12m ago", "1s ago", "2026-12-17T02:00:00Z", tick, "-o shop ", "", "/etc/lockrun/db.pass", d.password())

	if installed := d.shell("crontab -l | grep -v '^#'"); strings.Contains(installed, "lockrun") {
		d.t.Errorf("the crontab still uses lockrun:\n%s", installed)
	}
	d.failedUndo()
	d.uninstallAllJobs()
}

// failedUndo checks that if the first uninstall command fails, the crontab is unchanged and a script
// with set -e stops before it can remove the binary.
func (d *document) failedUndo() {
	commands := manualBlocks(d.t, d.name, "Uninstall lockrun", 1)[0]

	for name, fault := range map[string]string{
		"a missing binary":     `lockrun() { return 127; }`,
		"truncated output":     `lockrun() { command lockrun "$@" | head -n 1; return 1; }`,
		"a failing crontab -l": `crontab() { test "$1" != -l && command crontab "$@"; }`,
	} {
		d.install(operatedJobs)
		before := d.shell("crontab -l")

		// An interactive shell continues after an error.
		d.shell("set +e +o pipefail\n" + fault + "\n" + commands + "true")

		script := "set +e +o pipefail\n(set -e\n" + fault + "\n" + commands + "echo continued)\ntrue"
		if strings.Contains(d.shell(script), "continued") {
			d.t.Errorf("with %s, a script with set -e continued", name)
		}

		if after := d.shell("crontab -l"); after != before {
			d.t.Errorf("with %s, uninstalling changed the crontab to %q", name, after)
		}
	}
}

// uninstallAllJobs checks that the uninstall commands install a file from which the user has removed
// every job. Otherwise the host would keep jobs that another host now runs without a lock.
func (d *document) uninstallAllJobs() {
	undo, install, _ := strings.Cut(manualBlocks(d.t, d.name, "Uninstall lockrun", 1)[0], "\n")

	d.install(operatedJobs)
	if left := d.shell(undo + "\n: >plain.cron\n" + install + "crontab -l"); left != "" {
		d.t.Errorf("after installing an empty plain.cron, the crontab is %q", left)
	}
}

// crashPayment kills the payment's lockrun during its first attempt, and then starts another run,
// which is refused as a standby would be.
func (d *document) crashPayment() {
	d.shell(`lockrun forget -b prod shop/charge_cards || true
touch ~/hang
lockrun retry shop/charge_cards &
while test -e ~/hang; do sleep 0.05; done
kill -9 "$(lockrun status -b prod --json shop/charge_cards | grep -o '"pid":[0-9]*' | cut -d: -f2)"
wait
until lockrun history -b prod shop/charge_cards | grep crashed; do sleep 0.05; done
lockrun retry shop/charge_cards || test $? = 75`)
}

// duplicateInvoices lets a job erase its own lease from the store, and then start a second copy.
func (d *document) duplicateInvoices() {
	d.shell(`export LOCKRUN_HOLDER=web-1
lockrun -b prod --key invoices --run-id dec --ttl 45m -c 'touch began; until test -e end; do sleep 0.05; done' &
until test -e began; do sleep 0.05; done
sqlite3 -cmd '.timeout 30000' ` + filepath.Join(d.dir, "prod.db") + ` "DELETE FROM lockrun1 WHERE name = 'k/invoices'"
lockrun -b prod --key invoices --run-id dec -- true
touch end
wait $!`)
}

// moveToPostgres points the store "prod" at a PostgreSQL server that requires a password.
func (d *document) moveToPostgres() *testserver.Postgres {
	server := testserver.StartPostgres(d.t, testserver.PostgresConfig{Access: "host jobs lockrun 127.0.0.0/24 scram-sha-256\nhost all all all reject"})
	server.Exec("CREATE ROLE lockrun LOGIN PASSWORD 'a secret'")
	server.Exec("CREATE DATABASE jobs OWNER lockrun")
	d.sql = server.Exec

	d.config("holder = 'web-1'\n[backends.prod]\nurl = 'postgres://lockrun@" + server.Addr() + "/jobs'\n" +
		"password_file = '" + filepath.Join(d.dir, "password") + "'\n")
	d.shell("lockrun init -b prod; lockrun -b prod --key shop/backup --schedule '0 2 * * *' -- false || test $? = 1")

	return server
}

// interrupt runs the code block of the given kind while a job is running, and checks that the job's
// lockrun exits with code.
func (d *document) interrupt(kind, code string) {
	token := regexp.MustCompile(`\d{16}`)
	stop := token.ReplaceAllString(d.block(kind), `"$$token"`)
	d.shell(`lockrun -b prod --key shop/backup --heartbeat 200ms -- sleep 60 &
until lockrun status -b prod shop/backup; do sleep 0.1; done
token=$(lockrun status -b prod --json shop/backup | grep -o '"token":[0-9]*')
token=${token#*:}
` + stop + `
code=0
wait $! || code=$?
test $code = ` + code)
}
