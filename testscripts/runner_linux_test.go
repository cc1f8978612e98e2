package testscripts

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/lockrun/lockrun/internal/proc/proctable"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
	"github.com/lockrun/lockrun/internal/testkit/tier"
)

// runnerJob simulates how actions/runner executes a job. The steps share a process group and
// RUNNER_TRACKING_ID, and pass variables and state through files (ActionRunner.cs). Cancellation
// signals only the step's own process (ProcessInvoker.cs), and leftover processes survive until all
// post steps have run (JobExtension.cs).
type runnerJob struct {
	*host
	group  int
	inputs []string
	enter  []string // command prefix that enters the job's container, if any
}

// newRunnerJob returns a job that passes inputs to the action, in addition to the key "k" and the
// host's store.
func newRunnerJob(t *testing.T, inputs ...string) *runnerJob {
	need(t, "bash", "node")

	h := exampleHost(t)
	h = h.with(h.runnerVariables()...).with("CI=true", "RUNNER_TRACKING_ID="+h.dir)
	for _, file := range []string{"ENV", "STATE", "OUTPUT"} {
		h.touch(file)
		h = h.with("GITHUB_" + file + "=" + h.file(file))
	}

	var action struct {
		Inputs map[string]struct{ Default string }
	}
	readYAML(t, "action.yml", &action)

	j := &runnerJob{host: h}
	for name, input := range action.Inputs {
		j.inputs = append(j.inputs, "INPUT_"+strings.ToUpper(name)+"="+input.Default)
	}
	for _, input := range append([]string{"key=k", "backend=" + h.backend}, inputs...) {
		name, value, _ := strings.Cut(input, "=")
		if _, known := action.Inputs[name]; !known {
			t.Errorf("action.yml has no input %s", name)
		}
		j.inputs = append(j.inputs, "INPUT_"+strings.ToUpper(name)+"="+value)
	}

	j.group = j.step(nil, "sleep", "1000").cmd.Process.Pid // stands in for the runner
	return j
}

func (j *runnerJob) step(env []string, program string, args ...string) *run {
	argv := slices.Concat(j.enter, []string{program}, args)
	cmd, out, errs := j.with(slices.Concat(j.lines("ENV"), env)...).command(argv[0], argv[1:]...), j.stream(), j.stream()
	cmd.Stdout, cmd.Stderr = out, errs
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pgid: j.group}

	p, err := startProc(cmd)
	testutil.Check(j.t, err)
	return &run{p, j.host, program + " " + strings.Join(args, " "), out, errs}
}

// inContainer makes later steps start as under "docker exec": in a new session, and in a PID
// namespace that does not contain their parent.
func (j *runnerJob) inContainer() *runnerJob {
	need(j.t, "root", "unshare", "nsenter")

	container := j.step(nil, "unshare", "--pid", "--mount-proc", "--kill-child", "sh", "-c", "echo up; exec sleep 1000")
	j.await("the container is up", func() bool { return container.stdout() != "" })

	first := strconv.Itoa(proctable.Children(container.cmd.Process.Pid)[0])
	j.enter = []string{"nsenter", "--target", first, "--pid", "--mount", "--wd", "setsid"}
	return j
}

func (j *runnerJob) lines(file string) []string {
	return strings.FieldsFunc(j.read(j.file(file)), func(r rune) bool { return r == '\n' })
}

func (j *runnerJob) main(env ...string) *run {
	return j.step(slices.Concat(j.inputs, env), "node", filepath.Join(repo, "packaging/github-action/main.mjs"))
}

// post runs the post step. By default, final-job-status is the unevaluated text that GitHub passes.
func (j *runnerJob) post(status string, extraEnv ...string) *run {
	env := slices.Concat(j.inputs, []string{"INPUT_JOB-STATUS=" + status, "INPUT_FINAL-JOB-STATUS=${{ job.status }}"}, extraEnv)
	for _, line := range j.lines("STATE") {
		env = append(env, "STATE_"+line)
	}

	return j.step(env, "node", filepath.Join(repo, "packaging/github-action/post.mjs"))
}

func (j *runnerJob) script(text string) *run { return j.step(nil, "bash", "-ec", text) }

// outside runs lockrun outside the job and returns its stdout.
func (j *runnerJob) outside(code int, args ...string) string {
	j.t.Helper()
	return j.with("LOCKRUN_BACKEND="+j.backend).lockrun(code, args...).stdout()
}

// deploy writes a script that records its PID and takes a moment to exit after SIGTERM. The script
// creates the file "ended-under-the-lock" only if the lock is still held at that point.
func (j *runnerJob) deploy() {
	j.program("deploy", `trap 'sleep 0.3; lockrun status -b `+j.backend+` k && touch ended-under-the-lock; exit 143' TERM
echo $$ >deploy.part; mv deploy.part deploy.pid
while sleep 0.05; do :; done`)
}

func (j *runnerJob) awaitDeploy() proctable.Process {
	var p proctable.Process
	j.await("the deploy runs", func() bool {
		text, _ := os.ReadFile(j.file("deploy.pid"))
		all := slices.DeleteFunc(proctable.Living(), func(p proctable.Process) bool { return pidText(p) != string(text) })
		if len(all) > 0 {
			p = all[0]
		}
		return len(all) > 0
	})
	return p
}

// renewer returns the process that holds the key "k", and requires the key to be held.
func (j *runnerJob) renewer() proctable.Process {
	pid, err := strconv.Atoi(firstMatch(j.t, j.outside(0, "status", "--json", "k"), `"pid":(\d+)`))
	testutil.Check(j.t, err)

	p, _ := proctable.Read(pid)
	return p
}

func pidText(p proctable.Process) string { return strconv.Itoa(p.PID) + "\n" }

func (j *runnerJob) wantsRecord(parts ...string) {
	j.t.Helper()

	record := j.outside(0, "history", "--json", "--limit", "1", "k")
	for _, part := range parts {
		if !strings.Contains(record, part) {
			j.t.Errorf("the record lacks %s: %s", part, record)
		}
	}
}

func TestActionReleasesOnlyAfterTheCancelledProgram(t *testing.T) {
	tier.Only(t, tier.Tools)
	t.Parallel()

	j := newRunnerJob(t)
	earlier := j.script("exec sleep 1000") // a server started before the lock was acquired
	j.main().wants(0)
	j.deploy()

	step := j.script("./deploy; true")
	deploy := j.awaitDeploy()
	step.signal(syscall.SIGTERM)
	j.post("cancelled").wants(0)

	if _, err := os.Stat(j.file("ended-under-the-lock")); err != nil || deploy.Lives() {
		t.Errorf("the lock was released while the deploy ran: %v", err)
	}
	if p, ok := proctable.Read(earlier.cmd.Process.Pid); !ok || p.Dead {
		t.Error("a process from before the lock was stopped")
	}
	j.outside(1, "status", "k")
	j.wantsRecord(`"exit_code":130,`)
}

// A process with a cleared environment, as under sudo, lacks RUNNER_TRACKING_ID, so the runner
// would not kill it and the action must not signal it either. The action still finds the process by
// its process group, and keeps the lock.
func TestActionKeepsLockForUntrackedProcess(t *testing.T) {
	tier.Only(t, tier.Tools)
	t.Parallel()

	j := newRunnerJob(t)
	j.main().wants(0)
	j.deploy()

	j.script("env -i ./deploy & exit 1").wants(1)
	deploy := j.awaitDeploy()

	output := j.post("failure").wants(0).stderr()
	if !strings.Contains(output, "::warning::") || !strings.Contains(output, strings.TrimSpace(pidText(deploy))) || !deploy.Lives() {
		t.Errorf("the post step printed %q; it must warn with the deploy's PID and leave the deploy running", output)
	}

	// The lease must outlast the job's remaining post steps, however long they take.
	if !j.renewer().Lives() {
		t.Error("the lease is no longer renewed")
	}
}

// In a container job, the runner signals only its "docker exec" client, so the step is still
// running when the post step starts.
func TestActionStopsItsCommandIfTheCancelNeverArrives(t *testing.T) {
	tier.Only(t, tier.Tools)
	t.Parallel()

	j := newRunnerJob(t, "run=exec ./deploy")
	j.deploy()
	j.main()
	deploy := j.awaitDeploy()

	j.post("cancelled").wants(0)
	if deploy.Lives() {
		t.Fatal("the deploy still runs")
	}
	j.outside(1, "status", "k")
	j.wantsRecord(`"exit_code":143,`)
}

func TestActionInAContainerWaitsForEveryNewProcess(t *testing.T) {
	tier.Only(t, tier.Tools)
	t.Parallel()

	j := newRunnerJob(t).inContainer()
	j.main().wants(0)

	// This program has no RUNNER_TRACKING_ID to identify it as part of the job. It exits shortly
	// after the step that receives SIGTERM.
	j.program("deploy", `until test -e stopping; do sleep 0.05; done
sleep 0.5; `+j.binary+` status -b `+j.backend+` k && touch ended-under-the-lock`)
	j.script("env -i ./deploy &").wants(0)
	step := j.script("trap 'touch stopping; exit' TERM; echo started; while sleep 0.05; do :; done")
	j.await("the step runs", func() bool { return step.stdout() != "" })

	j.post("cancelled").wants(0).silent()
	if _, err := os.Stat(j.file("ended-under-the-lock")); err != nil {
		t.Errorf("the lock was released while the deploy ran: %v", err)
	}
	j.wantsRecord(`"exit_code":130,`)
}

func TestActionAllowsAnEarlyRelease(t *testing.T) {
	tier.Only(t, tier.Tools)
	t.Parallel()

	j := newRunnerJob(t)
	j.main().wants(0)
	j.script(`. "$GITHUB_OUTPUT"; lockrun release -b ` + j.backend + ` --key k --token "$token"`).wants(0)

	j.outside(0, "--key", "k", "--", "true") // another job acquires and releases the lock
	j.post("success").wants(0).silent()
}

func TestActionRecordsFailureIfJobStatusIsUnknown(t *testing.T) {
	tier.Only(t, tier.Tools)
	t.Parallel()

	j := newRunnerJob(t)
	j.main("LOCKRUN_RUN_ID=v1").wants(0)

	if output := j.post("").wants(0).stderr(); !strings.Contains(output, "::warning::lockrun: the runner does not say how the job ended") {
		t.Errorf("the post step printed %q, want a warning", output)
	}
	j.wantsRecord(`"outcome":"failed"`)
}

// On Gitea, job-status keeps the value that it had before the main step.
func TestActionRecordsTheFinalStatusOnGitea(t *testing.T) {
	tier.Only(t, tier.Tools)
	t.Parallel()
	need(t, "setsid")

	for status, code := range map[string]string{"success": "0", "failure": "1", "cancelled": "130"} {
		j := newRunnerJob(t)
		j.main("GITEA_ACTIONS=true").wants(0)
		j.enter = []string{"setsid", "-fw"} // leave the session of the other tests' processes
		j.post("success", "GITEA_ACTIONS=true", "INPUT_FINAL-JOB-STATUS="+status).wants(0).silent()
		j.wantsRecord(`"exit_code":` + code + ",")
	}
}

// The steps' parent is the test, which outlives the job as Gitea's runner does.
func TestActionStopsRenewingAnUnreleasedLock(t *testing.T) {
	tier.Only(t, tier.Tools)
	t.Parallel()

	start := func(t *testing.T) (*runnerJob, proctable.Process) {
		j := newRunnerJob(t)
		j.program("lockrun", `test "$1" != release || exit 69; exec `+j.binary+` "$@"`)
		j.main().wants(0)

		renewer := j.renewer()
		if !renewer.Lives() {
			t.Fatal("no process renews the lease")
		}
		return j, renewer
	}

	t.Run("the release fails", func(t *testing.T) {
		t.Parallel()
		j, renewer := start(t)

		j.post("success").wants(69)
		j.await("the renewer exits", func() bool { return !renewer.Lives() })
	})

	t.Run("a process remains on Gitea", func(t *testing.T) {
		t.Parallel()
		j, renewer := start(t)
		j.script("env -i sleep 1000 & exit 1").wants(1)

		j.post("failure", "GITEA_ACTIONS=true").wants(0)
		j.await("the renewer exits", func() bool { return !renewer.Lives() })
		j.outside(0, "status", "k") // until the TTL ends
	})
}

// Gitea starts each step in a process group of its own. Like sudo, env -i hides the step's
// variables.
func TestActionOnGiteaKeepsTheLockForAHiddenProcess(t *testing.T) {
	tier.Only(t, tier.Tools)
	t.Parallel()
	need(t, "setsid")

	for name, c := range map[string]struct {
		runner, leftover string
		keepsLock        bool
	}{
		"a hidden process":           {"GITEA_ACTIONS=true", "env -i", true},
		"a concurrent job's process": {"GITEA_ACTIONS=true", "env -u LOCKRUN_ENCLOSING", false},
		"another group on GitHub":    {"GITEA_ACTIONS=", "env -i", false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			j := newRunnerJob(t)

			// The new session separates the steps from other tests, and set -m gives each its own
			// group.
			steps := `set -m
node "$0/main.mjs"
export $(cat "$GITHUB_ENV")
` + c.leftover + ` sleep 1000 &
trap "kill $!" EXIT
env "$(sed -n 's/^lease=/STATE_lease=/p' "$GITHUB_STATE")" INPUT_JOB-STATUS=cancelled node "$0/post.mjs"`
			job := j.step(append(j.inputs, c.runner), "setsid", "-fw", "bash", "-ec", steps, filepath.Join(repo, "packaging/github-action"))

			output := job.slow().wants(0).stderr()
			if warned := strings.Contains(output, "stays held until one TTL"); warned != c.keepsLock {
				t.Errorf("the post step printed %q", output)
			}
			if c.keepsLock {
				j.outside(0, "status", "k")
			} else {
				j.wantsRecord(`"exit_code":130,`)
			}
		})
	}
}

func TestActionDoesNotWaitForItsOwnJob(t *testing.T) {
	tier.Only(t, tier.Tools)
	t.Parallel()

	j := newRunnerJob(t, "key=k\n", "wait=1h") // folded YAML ends with a newline
	j.main().wants(0)

	for _, again := range []*run{j.main(), j.script("lockrun -b " + j.backend + " --key k --wait 1h -- true")} {
		if output := again.wants(75).stderr(); !strings.Contains(output, "is held by the enclosing job") {
			t.Errorf("%s printed %q, want a message about the enclosing job", again.name, output)
		}
	}

	j.post("success").wants(0)
}

var expiresInAnHour = regexp.MustCompile(`"holder":"me".*"expires_in[a-z_]*":3[56]\d\d`)

func TestActionOptions(t *testing.T) {
	tier.Only(t, tier.Tools)
	t.Parallel()

	t.Run("env wins over a default, and an input over env", func(t *testing.T) {
		j := newRunnerJob(t, "slots=2")
		j.outside(0, "acquire", "--ttl", "1m", "--key", "k", "--slots", "2")
		j.main("LOCKRUN_TTL=1h", "LOCKRUN_HOLDER=me", "LOCKRUN_SLOTS=1").wants(0)

		lease := j.outside(0, "status", "--json", "--mine", "--holder", "me", "k")
		if !strings.Contains(j.read(j.file("OUTPUT")), "slot=1\n") || !expiresInAnHour.MatchString(lease) {
			t.Errorf("the leases are %s", lease)
		}

		// Release the lock, or the renewing process would record a crash while the test's cleanup
		// is removing the store.
		j.post("success").wants(0)
	})

	t.Run("with", func(t *testing.T) {
		j := newRunnerJob(t, "with=cdn\n database \n", "wait=1h")
		j.main().wants(0)
		j.outside(0, "status", "k", "cdn", "database")
		j.main("INPUT_KEY=database", "INPUT_WITH=").wants(75) // must not wait for its own job

		j.post("success").wants(0)
		j.outside(0, "--key", "cdn", "--with", "database", "--", "true")
	})

	t.Run("timeout", func(t *testing.T) {
		newRunnerJob(t, "timeout=100ms", "run=sleep 1000").main().wants(124)

		if output := newRunnerJob(t, "timeout=1h").main().wants(1).stderr(); !strings.Contains(output, "timeout-minutes") {
			t.Errorf("without the run input, the action printed %q, want a hint about timeout-minutes", output)
		}
	})
}
