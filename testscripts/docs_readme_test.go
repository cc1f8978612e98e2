package testscripts

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/lockrun/lockrun/internal/testkit/testserver"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

const (
	readmeStore   = "redis://redis.example:6379"
	storePassword = "a secret"
)

func (d *document) readme() {
	redis := "redis://" + testserver.StartRedis(d.t, testserver.RedisConfig{Password: storePassword}).Addr()
	d.program("../shims/pg_dump", "echo the job ran >&2")

	install := func(crontab string) func() {
		return func() { testutil.WriteFile(d.t, d.home("installed"), crontab, 0o600) }
	}
	d.setups = map[string]func(){
		"prefixed": install(withTestBinary(strings.Join(blocksOf(d.t, d.name, "crontab"), ""))),
		"plain":    install("0 2 * * * ./job\n"),
	}

	// A transcript's last command must succeed, so print the exit code of the skipped run.
	skipped := d.block("console")
	d.replacements = []string{skipped, skipped + "$ echo $?\n75\n"}

	d.runReplacing(readmeStore, redis, "/etc/lockrun/db.pass", d.password(),
		"* /usr/local/bin", "* "+binDir, "./job.sh", "./job", "/mnt/backup", ".")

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

// untilSkipped returns a script that logs its start, and waits until another host has skipped key.
func untilSkipped(key string) string {
	return `echo started >>ran
until /usr/local/bin/lockrun history -b prod --json ` + key + ` | grep -q '"outcome":"skipped"'; do sleep 0.1; done
`
}

// withJobScript gives the fleet a job.sh that runs script once another host has skipped the job.
func (f fleet) withJobScript(script string) {
	testutil.WriteFile(f.hosts[0].t, filepath.Join(f.home, "job.sh"), "#!/bin/sh\n"+untilSkipped("order-reconcile")+script+"\n", 0o755)
}

// withDatabase gives the fleet an old backup, and a pg_dump that runs script once another host has
// skipped the job.
func (f fleet) withDatabase(script string) {
	for _, h := range f.hosts {
		h.program("bin/pg_dump", untilSkipped("backup")+script)
		testutil.WriteFile(h.t, filepath.Join(f.home, "shop.dump"), "old\n", 0o644)
	}
}

// backupLine returns the README's line with -c, for the fleet's home directory. PATH lets cron find
// the stand-in for pg_dump.
func (f fleet) backupLine(t *testing.T) string {
	return "PATH=/usr/local/bin:/usr/bin:/bin\n" +
		strings.NewReplacer("/mnt/backup", f.home, "0 3 * * *", "0 2 * * *").Replace(blocksOf(t, "README.md", "crontab")[1])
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
	h.lockrun(0, command[1:]...) // a manual pod
	if ran := h.read(h.file("ran")); ran != "1\n2\n" {
		t.Errorf("the attempts were %q", ran)
	}

	once := slices.Insert(command[1:], 0, strings.Fields(firstMatch(t, readRepo(t, "README.md"), "interrupted run, unless you add `(.*?)`"))...)
	h = exampleHost(t).with("LOCKRUN_BACKEND_TIMEOUT=1m")
	h.program("job.sh", "echo started >>log; exit 3")
	h.lockrun(3, once...)
	h.lockrun(75, once...)
	h.wantLog("started\n")
}

// ciHost returns a host that has the README's lines for CI in the file "step". Runners execute such
// a file with bash -e, and bash does not replace itself with a file's last command.
func ciHost(t *testing.T) *host {
	need(t, "bash")
	h := exampleHost(t).with("CI=true", "LOCKRUN_BACKEND_TIMEOUT=1m")
	testutil.WriteFile(t, h.file("step"), manualBlocks(t, "README.md", "Run a script in CI", 1)[0], 0o644)
	return h
}

func TestReadmeDeploymentRequiresItsSecret(t *testing.T) {
	t.Parallel()
	h := ciHost(t)
	h.program("job.sh", "echo deployed >>log; exit 3")
	h.touch("log")

	h.at("").bash("bash step").wants(1).wantsMessage("step", "LOCKRUN_BACKEND: is empty")
	h.wantLog("")

	h.secret = h.backend
	h.bash("bash -ex step").wants(3)
	h.wantLog("deployed\n")
}

func TestReadmeDeploymentsRunInArrivalOrder(t *testing.T) {
	t.Parallel()
	h := ciHost(t)
	h.program("job.sh", "echo began $N >>log; until test -e go; do sleep 0.02; done; echo ended $N >>log")

	var steps []*run
	for i := range 3 {
		steps = append(steps, h.with(fmt.Sprint("N=", i)).bash("bash -e step"))
		h.await("the step runs or waits", func() bool {
			status := h.status("deploy-production")
			waiters, _ := status["waiters"].(float64)
			return status["state"] == "held" && int(waiters) == i
		})
	}

	h.touch("go")
	for _, step := range steps {
		step.wants(0)
	}
	h.wantLog("began 0\nended 0\nbegan 1\nended 1\nbegan 2\nended 2\n")
}

func TestReadmeDeploymentKeepsItsLockDuringCleanup(t *testing.T) {
	t.Parallel()
	need(t, "perl")
	h := ciHost(t)
	h.program("job.sh", "innermost; echo deployed")

	deployment := h.startCancellable("bash", "-e", "step")
	deployment.cancel()
	deployment.wantHeld("deploy-production")
	deployment.finishCleanup()
	deployment.wants(143)

	h.lockrun(0, "--key", "deploy-production", "--wait", "30s", "--", "true") // does not wait for the TTL
}

// GitHub cancels a step by signalling only its shell, which leaves the README's lockrun waiting.
func TestReadmeWarnsThatGitHubCannotCancelItsLines(t *testing.T) {
	t.Parallel()
	h := ciHost(t)
	h.program("job.sh", "echo deployed >>log")
	h.touch("log")

	earlier := h.hold("deploy-production", 0)
	step := h.bash("exec bash -e step")
	h.await("the step waits", func() bool { return h.status("deploy-production")["waiters"] == 1.0 })
	step.signal(syscall.SIGTERM)
	step.wants(143)

	earlier.release().wants(0)
	h.await("the cancelled step deploys", func() bool { return h.read(h.file("log")) != "" })
	if !strings.Contains(readRepo(t, "README.md"), "To cancel a waiting job, **GitHub needs [the Action]") {
		t.Error("a cancelled step has deployed, and README.md does not warn about that")
	}
}
