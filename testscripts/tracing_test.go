package testscripts

import (
	"maps"
	"strings"
	"testing"

	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

// ciRecipes returns the scripts that take the store's URL from a CI system's variable.
func ciRecipes(t *testing.T) map[string]string {
	page := &document{t: t, name: "docs/ci.md"}

	// The first line only starts the background process that TestGitLabRunners covers.
	_, gitlab, _ := strings.Cut(gitlabScript(t), "\n")

	return map[string]string{
		"docs/ci.md":                page.block("shell"),
		"docs/ci.md steps":          page.block("shell steps"),
		"examples/ci/gitlab-ci.yml": gitlab,
	}
}

// traceScript runs text under "sh -x", as Jenkins does, but without -e. Its lockrun is a stub that
// appends the store's URL to the file "stores", and fails so that no script loops.
func traceScript(t *testing.T, store, text string, args ...string) (output, stores string, code int) {
	h := newHost(t, store, "")
	h.touch("stores")
	h.program("lockrun", `echo "$LOCKRUN_BACKEND" >>stores; exit 69`)
	for name := range strings.FieldsSeq(stepNames + " newest.sh") {
		h.program(name, "true")
	}
	testutil.WriteFile(t, h.file("script"), text, 0o644)

	script := h.bash(`PATH=$PWD:$PATH exec sh -x script "$@" 2>&1`, args...)
	h.await("the script exits", script.exited)

	return script.stdout(), h.read(h.file("stores")), script.code
}

func TestTracedScriptsPrintNoPassword(t *testing.T) {
	t.Parallel()
	need(t, "bash", "setsid")

	const password = "hunter2"
	const store = "redis://:" + password + "@127.0.0.1:1"

	scripts := findLockScripts(t)
	maps.Copy(scripts, ciRecipes(t))

	for name, text := range scripts {
		t.Run(name, func(t *testing.T) {
			args := lockScripts[name].args
			if lockScripts[name].takesToken {
				args = append([]string{"1"}, args...)
			}

			output, stores, _ := traceScript(t, store, text, args...)
			if strings.Contains(output, password) {
				t.Errorf("the trace contains the password:\n%s", output)
			}
			if !strings.Contains(stores, store) {
				t.Errorf("lockrun did not receive the store's URL:\n%s", output)
			}
		})
	}
}

func TestCIRecipesStopWithoutAStore(t *testing.T) {
	t.Parallel()
	need(t, "bash")

	for name, text := range ciRecipes(t) {
		for _, setup := range []string{"export LOCKRUN_BACKEND=", "unset LOCKRUN_BACKEND"} {
			t.Run(name+" after "+setup, func(t *testing.T) {
				output, stores, code := traceScript(t, "", setup+"\n"+text)
				if code == 0 || stores != "" || !strings.Contains(output, "is empty") {
					t.Errorf("the script exited %d, want it to fail before calling lockrun:\n%s", code, output)
				}
			})
		}
	}
}

// Without set -e, the recipe must neither migrate without the lock nor release it as a success.
func TestCIStepsStopAtAFailure(t *testing.T) {
	t.Parallel()
	need(t, "bash")

	for failing, want := range map[string]string{"acquire": "acquire\n", "migrate": "acquire\nmigrate\n"} {
		h := newHost(t, "prod", "").with("FAILING=" + failing)
		h.program("lockrun", `echo "$1" >>calls; test "$1" != "$FAILING"`)
		h.program("migrate", `echo migrate >>calls; test migrate != "$FAILING"`)

		h.bash(`PATH=$PWD:$PATH exec sh -c "$1"`, ciRecipes(t)["docs/ci.md steps"]).wants(1)
		if got := h.read(h.file("calls")); got != want {
			t.Errorf("if %s fails, the recipe calls %q, want %q", failing, got, want)
		}
	}
}
