package testscripts

import (
	"os/exec"
	"testing"

	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

func TestKillAllInFindsProcessesByTheirHome(t *testing.T) {
	dir := t.TempDir()
	survives := map[string]bool{dir: false, dir + "/home": false, dir + "-other": true}

	pids := map[string]int{}
	for home := range survives {
		cmd := exec.Command("sleep", "600")
		cmd.Dir, cmd.Env = "/", []string{"HOME=" + home}
		p, err := startProc(cmd)
		testutil.Check(t, err)
		t.Cleanup(p.kill)
		pids[home] = cmd.Process.Pid

		// The environment appears in /proc shortly after Start returns.
		eventually(waitLimit, func() bool { return procFile(pids[home], "environ") != "" })
	}

	killAllIn(dir)

	for home, pid := range pids {
		if survives[home] && !alive(pid) {
			t.Errorf("the process with HOME=%s was killed", home)
		}
		if !survives[home] && !eventually(waitLimit/10, func() bool { return !alive(pid) }) {
			t.Errorf("the process with HOME=%s is still running", home)
		}
	}
}
