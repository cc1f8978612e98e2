package testscripts

import (
	"strings"
	"testing"

	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

func TestTheEndOfTheAcquireRecipe(t *testing.T) {
	t.Parallel()
	scripts := findLockScripts(t)

	for _, name := range []string{helpRecipe, "docs/scripts.md deploy.sh"} {
		for _, shell := range []string{"sh", "bash"} {
			h := newHost(t, "prod", "")
			h = h.with("LOCKRUN_CONFIG=" + h.file("config.toml"))
			testutil.WriteFile(t, h.file("config.toml"), "backend_timeout = '1m'\n[backends.prod]\nurl = 'sqlite://"+h.file("prod.db")+"'\n", 0o600)
			h.program("migrate", "true")
			wantSuccesses := func(n int) {
				if got := h.stdoutOf("history", "--json"); strings.Count(got, `"outcome":"succeeded"`) != n {
					t.Errorf("%s under %s: want %d successes in %s", name, shell, n, got)
				}
			}

			// set -e ignores a failure on the left of &&.
			h.program("switch", "exit 4")
			h.shellLine(shell, strings.Replace(scripts[name], "./switch", "./switch && true", 1)).wants(4)
			wantSuccesses(0)

			// A later step finds the lock free, and its failure is not the deployment's.
			h.program("switch", "true")
			h.shellLine(shell, scripts[name]+"lockrun --key deploy -- true; exit 3").wants(3).silent()
			wantSuccesses(2)
		}
	}
}
