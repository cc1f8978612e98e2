package testscripts

import (
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

// crontabProgram is a fake crontab command that stores the crontab in ~/installed.
const crontabProgram = `if test "$1" = -l; then cat ~/installed; else cat "${1:--}" >~/installed.new && mv ~/installed.new ~/installed; fi`

// recipeDefaults is the first line that the README's recipe writes.
const recipeDefaults = "# lockrun: defaults --prefix shop/ -b prod --ttl 10m --timeout 1h --standby 2h --keep-output 16KB\n"

// readmeConversion returns the README's commands that convert a crontab. They must be in separate
// blocks, so that pasting one block cannot install jobs that nobody has reviewed.
func readmeConversion(t *testing.T) (adopt, apply string) {
	t.Helper()
	found := regexp.MustCompile("(?m)^(crontab -l .*--adopt.*)\n```(?s:.*?)^(lockrun crontab --apply .*)").FindStringSubmatch(readRepo(t, "README.md"))
	if found == nil {
		t.Fatal("README.md has no block that ends with --adopt, followed by a block with --apply")
	}
	return found[1], found[2]
}

func (d *document) home(name string) string { return filepath.Join(d.dir, "home", name) }

// withProd configures the store "prod". The holder name is set in the configuration file, because
// "lockrun retry" does not pass the shell's environment to the job.
func (d *document) withProd() {
	d.config("holder = 'web-1'\nbackend_timeout = '30s'\n[backends.prod]\nurl = 'sqlite://" + filepath.Join(d.dir, "prod.db") + "'\n")
}

func (d *document) cron() {
	d.withProd()

	_, installed, _ := strings.Cut(d.block("console"), "$ crontab -l\n")
	testutil.WriteFile(d.t, d.home("installed"), installed, 0o600)

	testutil.WriteFile(d.t, d.home("wiki"), "0 4 * * * root /srv/wiki/bin/digest.sh\n", 0o644)

	d.setups = map[string]func(){"run": func() {
		d.shell("for job in charge_cards clearsessions send_report; do lockrun -b prod --key shop/$job -- true; done")
	}, "own-job": func() {
		d.shell("echo '30 3 * * * ./backup.sh' >>~/installed")
	}}

	// A temporary file stands in for /etc/cron.d/wiki, so drop the warning about its location.
	d.normalizer = strings.NewReplacer("lockrun: warning: this host's cron does not read "+d.home("wiki")+
		"; to have cron run the jobs, use --to /etc/cron.d/NAME\n", "")

	d.runReplacing("/home/shop", d.home(""), "/root/", d.home("")+"/", "/etc/cron.d/wiki", d.home("wiki"), "* /usr/local/bin", "* "+binDir)
}

func (d *document) crontabCommand() {
	d.withProd()
	d.install(recipeDefaults + "\nMAILTO=ops@example.org\n# lockrun: --key send_digest\n0 7 * * * ./manage.py send_digest\n")

	d.run()
}

// install writes source to jobs.cron and installs it. The jobs run in the test's home directory.
func (d *document) install(source string) {
	source = strings.Replace(source, "MAILTO=ops@example.org", "HOME="+d.home(""), 1)
	testutil.WriteFile(d.t, filepath.Join(d.dir, "work", "jobs.cron"), source, 0o644)
	d.shell("lockrun crontab jobs.cron >~/installed")
}

// source converts a fragment of jobs.cron, preceded by recipeDefaults, and checks that lockrun
// prints no warning.
func (d *document) source(block string) {
	if output := d.shell("lockrun crontab >/dev/null <<'END'\n" + recipeDefaults + block + "END"); output != "" {
		d.t.Errorf("%s: converting %s printed %s", d.name, block, output)
	}
}

func (d *document) comparison() {
	d.withProd()
	d.run()
}

// edit applies diff to jobs.cron. A diff that removes no lines is appended.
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
		d.t.Errorf("%s: the diff does not change jobs.cron:\n%s", d.name, diff)
	}
	testutil.WriteFile(d.t, filepath.Join(d.dir, "work", "jobs.cron"), edited, 0o644)
}

// The crontabs in examples/ must cause no warnings, either with --check or with the README's
// recipe.
func TestExampleCrontabsHaveNoWarnings(t *testing.T) {
	t.Parallel()
	h := exampleHost(t).at("")
	h = h.with("LOCKRUN_CONFIG=" + h.file("config.toml"))
	testutil.WriteFile(t, h.file("config.toml"), "[backends.prod]\nurl = 'sqlite://"+h.file("prod.db")+"'\n", 0o600)

	keys := map[string][]string{}
	for _, name := range []string{"crontab", "jobs.cron", "catch-up/crontab", "primary/primary.cron", "primary/secondary.cron"} {
		file := filepath.Join(repo, "examples", name)
		h.lockrun(0, "crontab", "--check", file).silent()
		h.bash(`lockrun crontab --adopt -b prod --prefix shop/ --timeout 1h --keep-output 16KB "$1" >/dev/null`, file).wants(0).silent()

		keys[name] = regexp.MustCompile(`--key shop/\S+`).FindAllString(h.lockrun(0, "crontab", file).stdout(), -1)
	}

	if len(keys["crontab"]) == 0 || !slices.Equal(keys["crontab"], keys["jobs.cron"]) {
		t.Errorf("examples/crontab has %q, and its source file gives %q", keys["crontab"], keys["jobs.cron"])
	}
}

// TestAdoptRecipeIsConsistent checks that the manual, the examples and the help all show the
// README's recipe for adopting a crontab.
func TestAdoptRecipeIsConsistent(t *testing.T) {
	t.Parallel()

	recipe := regexp.MustCompile(`lockrun crontab --adopt [^>]*[^ >]`).FindString(readRepo(t, "README.md"))
	for _, name := range []string{"docs/cron.md", "examples/jobs.cron", "examples/ansible/playbook.yml", "testdata/help.golden"} {
		joined := regexp.MustCompile(`\\\n *`).ReplaceAllString(readRepo(t, name), "")
		if recipe == "" || !strings.Contains(joined, recipe) {
			t.Errorf("%s lacks %q", name, recipe)
		}
	}

	defaults, _, _ := strings.Cut(exampleHost(t).bash("echo '@daily job' | "+recipe).wants(0).stdout(), "\n")
	if defaults+"\n" != recipeDefaults {
		t.Errorf("the recipe writes %q", defaults)
	}

	const payment = " --attempts 1 --ttl 10m\n"
	for _, name := range []string{"docs/cron.md", "docs/choosing.md", "examples/jobs.cron", "examples/ansible/jobs.cron"} {
		for _, line := range []string{recipeDefaults, payment} {
			if !strings.Contains(readRepo(t, name), line) {
				t.Errorf("%s lacks %q", name, line)
			}
		}
	}

	shortHelp := exampleHost(t).bash("lockrun help").wants(0).stdout()
	for _, option := range regexp.MustCompile(`--\S+ \S+`).FindAllString(defaults+payment, -1) {
		if !strings.Contains(shortHelp, option) {
			t.Errorf("lockrun help lacks %s", option)
		}
	}
}

// TestDocumentedPipelines checks that each form reports the result of its first command, and that a
// failure leaves the old backup.
func TestDocumentedPipelines(t *testing.T) {
	t.Parallel()
	need(t, "bash")

	for _, line := range blocksOf(t, "docs/cron.md", "text pipeline") {
		h := exampleHost(t)
		if strings.Contains(line, "pipefail") {
			h = h.with("SHELL=bash")
		}
		h.program("mail", "cat")
		for _, name := range []string{"dump", "job"} {
			h.program(name, "echo $ROWS; exit $CODE")
		}

		h.with("ROWS=old", "CODE=0").lockrun(0, "--key", "k", "-c", line)
		h.with("ROWS=ERROR", "CODE=3").lockrun(3, "--key", "k", "-c", line)

		if strings.Contains(line, "backup.gz") && h.bash("gzip -dc backup.gz").wants(0).stdout() != "old\n" {
			t.Errorf("a failed dump has replaced the backup: %s", line)
		}
	}
}

// The stand-in for mail accepts no options, because their meanings differ between implementations.
func TestDocumentedAlertMailsOnlyErrors(t *testing.T) {
	t.Parallel()
	line := firstMatch(t, strings.Join(blocksOf(t, "docs/cron.md", "text pipeline"), ""), `(?m)^(.*\bmail\b.*)$`)

	h := exampleHost(t)
	h.program("mail", `test "$*" = ops || exit 64; { echo "To: $1"; cat; } >>log`)
	h.program("job", `echo working; echo "$LAST"; exit $CODE`)
	h.touch("log")

	for _, code := range []int{0, 3} {
		job := h.with(fmt.Sprint("CODE=", code))

		job.with("LAST=ERROR 42").lockrun(code, "--key", "k", "-c", line).silent()
		h.wantLog("To: ops\nERROR 42\n")

		job.with("LAST=finished").lockrun(code, "--key", "k", "-c", line).silent()
		h.wantLog("")
	}
}

// A skipped run does not warn about these commands, so the manual refers to crontab --check.
func TestCheckFindsDocumentedDestructiveFilters(t *testing.T) {
	t.Parallel()
	need(t, "dash")
	h := skippingHost(t)
	h.program("psql", "cat")

	filters := regexp.MustCompile("`(\\| (?:sort|psql) .*?)`").FindAllStringSubmatch(readRepo(t, "docs/cron.md"), -1)
	if len(filters) != 2 {
		t.Fatalf("docs/cron.md names the filters %q", filters)
	}

	for _, filter := range filters {
		h.shellLine("dash", "lockrun -k k -- job "+filter[1]).silent()

		testutil.WriteFile(t, h.file("crontab.txt"), "@daily lockrun -b "+readmeStore+" -k k --schedule @daily -- job "+filter[1]+"\n", 0o644)
		if got := h.lockrun(1, "crontab", "--check", "crontab.txt").stdout(); !strings.Contains(got, pipelinesPage) {
			t.Errorf("%s: %s", filter[1], got)
		}
	}
}
