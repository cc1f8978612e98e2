package testscripts

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/lockrun/lockrun/internal/schedule"
)

// crontabProgram keeps the crontab in the user's home.
const crontabProgram = `if test "$1" = -l; then cat ~/installed; else cat >~/installed; fi`

func (d *document) home(name string) string { return filepath.Join(d.dir, "home", name) }

// withProd defines that store. The holder is in the file, since retry does not pass on this shell's variables.
func (d *document) withProd() {
	d.config("holder = 'web-1'\nbackend_timeout = '30s'\n[backends.prod]\nurl = 'sqlite://" + filepath.Join(d.dir, "prod.db") + "'\n")
}

func (d *document) cron() {
	d.withProd()

	_, installed, _ := strings.Cut(d.block("console"), "$ crontab -l\n")
	write(d.t, d.home("installed"), []byte(installed), 0o600)

	write(d.t, d.home("wiki"), []byte("0 4 * * * root /srv/wiki/bin/backup.sh\n"), 0o644)

	d.on("* /usr/local/bin/lockrun", "* lockrun", "/home/shop", d.home(""), "/root/", d.home("")+"/", "/etc/cron.d/wiki", d.home("wiki"))

	if said := d.shell("lockrun crontab -b prod >/dev/null <<'END'\n" + d.block("text mended") + "END"); said != "" {
		d.t.Errorf("the mended line gets %s", said)
	}
}

// changingJobs starts after a night in which send_invoices has failed.
func (d *document) changingJobs() {
	d.withProd()
	write(d.t, d.home("manage.py"), []byte("#!/bin/sh\nif test $1 = clearsessions; then exit; fi\n"+
		"if mkdir once 2>/dev/null; then echo the mail server does not answer; exit 1; fi\necho sent 214 invoices\n"), 0o755)

	atHome := []string{"MAILTO=ops@example.org", "HOME=" + d.home("")}
	source := strings.NewReplacer(atHome...).Replace(d.block("text jobs.cron"))
	write(d.t, filepath.Join(d.dir, "work", "jobs.cron"), []byte(source), 0o644)
	d.shell("lockrun crontab jobs.cron >~/installed; lockrun retry shop/clearsessions; ! lockrun retry shop/send_invoices")

	tick, err := schedule.Parse("0 2 * * *")
	check(d.t, err)

	d.on("/home/shop", d.home(""), "6h12m ago", "1s ago", "2026-12-17T02:00:00Z", tick.Before(time.Now()).UTC().Format(time.RFC3339))
}

func (d *document) migrating() {
	d.withProd()
	d.run()
}

// edit changes jobs.cron as a diff shows. Without lines to remove, it adds to the end.
func (d *document) edit(diff string) {
	d.t.Helper()

	lines := map[byte]string{}
	for line := range strings.Lines(diff) {
		lines[line[0]] += line[1:]
	}

	text := d.shell("cat jobs.cron")
	edited := text + lines['+']
	if lines['-'] != "" {
		edited = strings.Replace(text, lines['-'], lines['+'], 1)
	}

	if edited == text {
		d.t.Errorf("%s: this changes nothing:\n%s", d.name, diff)
	}
	write(d.t, filepath.Join(d.dir, "work", "jobs.cron"), []byte(edited), 0o644)
}

// TestOneRecipe wants the README's way to adopt a crontab wherever one is shown.
func TestOneRecipe(t *testing.T) {
	t.Parallel()

	recipe := regexp.MustCompile(`lockrun crontab --adopt [^>]*[^ >]`).FindString(readRepo(t, "README.md"))
	for _, name := range []string{"docs/cron.md", "examples/crontab", "examples/ansible/playbook.yml", "testdata/help.golden"} {
		joined := regexp.MustCompile(`\\\n *`).ReplaceAllString(readRepo(t, name), "")
		if recipe == "" || !strings.Contains(joined, recipe) {
			t.Errorf("%s lacks %q", name, recipe)
		}
	}

	defaults, _, _ := strings.Cut(example(t).bash("echo '@daily job' | "+recipe).wants(0).stdout(), "\n")
	for _, name := range []string{"examples/crontab", "examples/ansible/jobs.cron"} {
		if !strings.Contains(readRepo(t, name), "\n"+defaults+"\n") {
			t.Errorf("%s lacks %q", name, defaults)
		}
	}
}
