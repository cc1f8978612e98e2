package testscripts

import (
	"strings"
	"testing"

	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

func TestStepsAfterTheAcquireRecipeRunWithoutTheLock(t *testing.T) {
	t.Parallel()
	scripts := findLockScripts(t)

	for _, name := range []string{helpRecipe, "docs/scripts.md deploy.sh"} {
		for _, shell := range []string{"sh", "bash"} {
			h := newHost(t, "prod", "")
			h = h.with("LOCKRUN_CONFIG=" + h.file("config.toml"))
			testutil.WriteFile(t, h.file("config.toml"), "backend_timeout = '1m'\n[backends.prod]\nurl = 'sqlite://"+h.file("prod.db")+"'\n", 0o600)
			h.program("migrate", "true")
			h.program("switch", "true")

			// The later step finds the lock free, and its failure is not the deployment's.
			h.shellLine(shell, scripts[name]+"lockrun --key deploy -- true; exit 3").wants(3).silent()
			if got := h.stdoutOf("history", "--json"); strings.Count(got, `"outcome":"succeeded"`) != 2 {
				t.Errorf("%s under %s: the history is %s", name, shell, got)
			}
		}
	}
}
