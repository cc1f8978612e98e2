package testscripts

import (
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

const readmeStore = "redis://redis.example:6379"

func (d *document) readme() {
	redis := d.startStore("redis").URL
	d.env = append(d.env, "LOCKRUN_BACKEND="+redis+"?prefix=transcript:")
	d.program("../shims/pg_dump", "echo the job ran >&2")

	install := func(crontab string) func() {
		return func() { testutil.WriteFile(d.t, d.home("installed"), crontab, 0o600) }
	}
	d.setups = map[string]func(){
		"prefixed": install(strings.Join(blocksOf(d.t, d.name, "crontab"), "")),
		"plain":    install("0 2 * * * ./job\n"),
	}

	d.runReplacing(readmeStore, redis, "* /usr/local/bin/lockrun", "* lockrun", "./job.sh", "./job", "/mnt/backup", ".")

	if output := d.shell("crontab -l | lockrun crontab --check"); output != "" {
		d.t.Errorf("crontab --check on the recipe's crontab printed %s", output)
	}
}

// blocksOf returns the text of each code block in page whose info string is kind.
func blocksOf(t *testing.T, page, kind string) (blocks []string) {
	t.Helper()
	for _, b := range fence.FindAllStringSubmatch(readRepo(t, page), -1) {
		if b[1] == kind {
			blocks = append(blocks, b[2])
		}
	}

	if len(blocks) == 0 {
		t.Fatalf("%s has no block %q", page, kind)
	}
	return blocks
}

// withDatabase gives the fleet an old backup, and a pg_dump that runs script once another host has
// skipped the job.
func (f fleet) withDatabase(script string) {
	for _, h := range f.hosts {
		h.program("bin/pg_dump", `echo dump >>ran
until /usr/local/bin/lockrun history -b prod --json backup | grep -q '"outcome":"skipped"'; do sleep 0.1; done
`+script)
		testutil.WriteFile(h.t, filepath.Join(f.home, "shop.dump"), "old\n", 0o644)
	}
}

// backupLine returns the README's line with -c, for the fleet's store and home directory.
func (f fleet) backupLine(t *testing.T) string {
	return "PATH=/usr/local/bin:/usr/bin:/bin\n" +
		strings.NewReplacer(readmeStore, "prod", "/mnt/backup", f.home, "0 3 * * *", "0 2 * * *").Replace(blocksOf(t, "README.md", "crontab")[1])
}

func (f fleet) wantsBackup(t *testing.T, want string) {
	t.Helper()
	if got := testutil.ReadFile(t, filepath.Join(f.home, "shop.dump")); got != want {
		t.Errorf("the backup has %q, want %q", got, want)
	}
}

// TestReadmeCronJob runs the container's command as successive pods of one tick would.
func TestReadmeCronJob(t *testing.T) {
	t.Parallel()

	var command []string
	list := firstMatch(t, blocksOf(t, "README.md", "yaml")[0], `(?s)^command: \[(.*?)\]`)
	for word := range strings.SplitSeq(list, ",") {
		command = append(command, strings.Trim(word, "\" \n"))
	}
	if command[0] != "lockrun" {
		t.Fatalf("the command is %q", command)
	}

	h := exampleHost(t).with("LOCKRUN_BACKEND_TIMEOUT=1m")
	h.program("job.sh", "echo $LOCKRUN_ATTEMPT >>ran; test $LOCKRUN_ATTEMPT != 1 || exit 3; until test -e go; do sleep 0.02; done")
	h.lockrun(3, command[1:]...)

	retry := h.start(command[1:]...)
	h.await("the second pod runs", func() bool { return h.read(h.file("ran")) == "1\n2\n" })
	duplicate := h.with("CI=true").start(command[1:]...)
	h.await("the duplicate waits", func() bool { return strings.Contains(duplicate.stderr(), "waiting") })

	h.touch("go")
	retry.wants(0)
	duplicate.wants(0)
	if ran := h.read(h.file("ran")); ran != "1\n2\n" {
		t.Errorf("the attempts were %q", ran)
	}
}

func TestReadmeDeployment(t *testing.T) {
	t.Parallel()
	need(t, "bash", "perl")
	steps := regexp.MustCompile(`(?m)^(\(set \+x.*\n)(lockrun .*)`).FindStringSubmatch(readRepo(t, "README.md"))
	if steps == nil {
		t.Fatal("README.md has no lines for CI")
	}

	h := exampleHost(t)
	h.program("job.sh", "innermost; echo deployed")
	h.at("").bash(steps[0]).wants(1).wantsMessage("bash", "LOCKRUN_BACKEND: is empty")

	deployment := h.startCancellable("bash", "-c", steps[1]+"exec "+steps[2])
	deployment.cancel()
	deployment.wantHeld("deploy-production")
	deployment.finishCleanup()
	deployment.wants(143)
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

// The page on Kubernetes advises the trap for a script that must finish when its pod is deleted.
func TestScriptThatIgnoresSIGTERMFinishesItsTick(t *testing.T) {
	t.Parallel()
	h := exampleHost(t)
	trap := firstMatch(t, readRepo(t, "docs/kubernetes.md"), "begin the script with `(.*?)`")
	line := []string{"--key", "k", "--run-id", "1", "-v", "--", "sh", "-c", trap + "\n" + holdScript, "job", "k", "0"}

	job := &holding{run: h.start(line...), key: "k"}
	job.awaitJob()
	job.signal(syscall.SIGTERM)
	h.await("lockrun forwards the signal", func() bool { return strings.Contains(job.stderr(), "SIGTERM") })

	job.release().wants(0)
	h.lockrun(76, line...)
}
