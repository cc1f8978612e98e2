package testscripts

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/lockrun/lockrun/internal/testkit/testutil"
	"github.com/lockrun/lockrun/internal/testkit/tier"
)

// TestWorkflowHoldsTheLock runs examples/ci/github-actions-steps.yml with act, directly on this
// host.
func TestWorkflowHoldsTheLock(t *testing.T) {
	tier.Only(t, tier.Tools)
	t.Parallel()
	need(t, "act", "bash", "node")

	t.Run("success", func(t *testing.T) {
		t.Parallel()
		h := exampleHost(t)
		h.lockrun(0, "acquire", "--key", "staging", "--slots", "3", "--ttl", "1h")

		h.workflow("true").slow().wants(0)
		token := h.lastRun(`"slot":1,"outcome":"succeeded"`)
		want := fmt.Sprintf("migrate staging-1 --token %s: held\ndeploy staging-1: held\nsmoke-test staging-1: held\n", token)
		if steps := h.read(h.file("steps")); steps != want {
			t.Errorf("the steps were\n%swant\n%s", steps, want)
		}
	})

	t.Run("failure", func(t *testing.T) {
		t.Parallel()
		h := exampleHost(t)

		h.workflow(`echo LOCKRUN_RECORD=nonsense >>"$GITHUB_ENV"; exit 9`).slow().wants(1)
		h.lastRun(`"outcome":"failed"`, `"exit_code":1,`)
		h.lockrun(1, "status", "staging")
	})

	t.Run("cancel", func(t *testing.T) {
		t.Parallel()
		h := exampleHost(t)

		r := h.workflow("exec sleep 1000")
		h.await("the last step runs", func() bool {
			steps, _ := os.ReadFile(h.file("steps"))
			return strings.Contains(string(steps), "smoke-test")
		})
		r.signal(syscall.SIGINT)
		r.wants(1)

		h.lastRun(`"outcome":"failed"`, `"exit_code":130,`)
		h.lockrun(1, "status", "staging")
	})

	t.Run("lost", func(t *testing.T) {
		t.Parallel()
		h := exampleHost(t)

		log := h.workflow("lockrun unlock staging --force -b " + h.backend).slow().wants(1).stdout()
		if !strings.Contains(log, "Success - Main ./smoke-test") || !strings.Contains(log, `the lock "staging" was lost`) {
			t.Errorf("the log is\n%s", log)
		}
	})

	// act gives a post step inside a composite action the status of that action, not of the job.
	t.Run("failure after a composite action", func(t *testing.T) {
		t.Parallel()
		h := exampleHost(t)
		testutil.Check(t, os.MkdirAll(h.file("app/composite"), 0o755))
		testutil.WriteFile(t, h.file("app/composite/action.yml"), compositeAction, 0o644)

		log := h.workflow("exit 9", "uses: OWNER/lockrun@v1", "uses: ./composite").slow().wants(1).stdout()
		h.lastRun(`"outcome":"failed"`)
		if !strings.Contains(log, "Failure - Main ./smoke-test") {
			t.Errorf("the log is\n%s", log)
		}
	})

	t.Run("refused", func(t *testing.T) {
		t.Parallel()
		h := exampleHost(t)
		h.lockrun(0, "pause", "staging")

		log := h.workflow("true", "wait: 20m", "").slow().wants(1).stdout()
		if strings.Contains(log, "Main ./migrate") || !strings.Contains(log, `did not get the lock "staging" (exit code 75)`) {
			t.Errorf("the log is\n%s", log)
		}
	})
}

const compositeAction = `inputs: {key: {}, backend: {}}
runs:
  using: composite
  steps:
    - uses: ./action
      with:
        key: ${{ inputs.key }}
        backend: ${{ inputs.backend }}
`

// workflow starts the example with a local copy of the action. Each step logs whether the job holds
// the lock, and the final step also runs the shell command last. edits are pairs of old and new
// text for the workflow file.
func (h *host) workflow(last string, edits ...string) *run {
	testutil.Check(h.t, os.CopyFS(h.file("app/action/packaging"), os.DirFS(filepath.Join(repo, "packaging"))))
	testutil.WriteFile(h.t, h.file("app/action/action.yml"), readRepo(h.t, "action.yml"), 0o644)

	local := strings.NewReplacer(append(edits, "OWNER/lockrun@v1", "./action")...)
	testutil.WriteFile(h.t, h.file("app/workflow.yml"), local.Replace(readRepo(h.t, "examples/ci/github-actions-steps.yml")), 0o644)

	note := fmt.Sprintf(`lockrun status -b %s --mine --holder "$GITHUB_REPOSITORY#$GITHUB_RUN_ID" staging && echo "${0#./} $*: held" >>%s`,
		h.backend, h.file("steps"))
	h.program("app/migrate", note)
	h.program("app/deploy", note)
	h.program("app/smoke-test", note+"\n"+last)

	// act implements the checkout step by copying the working directory.
	const act = `cd app
exec act --workflows workflow.yml --platform ubuntu-latest=-self-hosted --secret LOCKRUN_BACKEND="$1" \
	--action-offline-mode --no-cache-server --container-daemon-socket -`
	return h.at("").with("ACT_DISABLE_VERSION_CHECK=1").bash(act, h.backend)
}

// lastRun checks the newest record of the key staging, and returns its token.
func (h *host) lastRun(parts ...string) (token string) {
	h.t.Helper()

	record := h.lockrun(0, "history", "--json", "--limit", "1", "staging").stdout()
	for _, part := range parts {
		if !strings.Contains(record, part) {
			h.t.Errorf("the record lacks %s: %s", part, record)
		}
	}

	_, rest, _ := strings.Cut(record, `"token":`)
	token, _, _ = strings.Cut(rest, ",")
	return token
}
