package process

import (
	"fmt"
	"os"
	"os/exec"
	"syscall"
	"testing"
	"time"

	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

func TestWorkingTracksAKilledScriptsChildren(t *testing.T) {
	const child = `sh -c 'echo $$; exec sleep 600'`

	for name, c := range map[string]struct {
		line   string
		polled bool // Working was called between the child's start and the kill
		holds  bool
	}{
		"a child":                       {line: child, polled: true, holds: true},
		"a child that has just started": {line: child, holds: true},
		"a grandchild in its own group": {line: "timeout 600 " + child, polled: true, holds: true},
		"a daemon":                      {line: "setsid " + child, polled: true},
	} {
		t.Run(name, func(t *testing.T) {
			cmd := exec.Command("sh", "-c", "read cue; "+c.line+"; true")
			cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
			cue, out := testutil.Must(cmd.StdinPipe()), testutil.Must(cmd.StdoutPipe())
			if err := cmd.Start(); err != nil {
				t.Fatal(err)
			}
			script := Follow(cmd.Process.Pid, StartOf(cmd.Process.Pid))

			var pid int
			cue.Close()
			testutil.Must(fmt.Fscan(out, &pid))
			worker := testutil.Must(os.FindProcess(pid))
			defer worker.Kill()

			if c.polled && !script.Working() {
				t.Error("Working is false for a live script")
			}

			cmd.Process.Kill()
			cmd.Wait()
			for range 2 {
				if got := script.Working(); got != c.holds {
					t.Errorf("after the kill, Working is %v", got)
				}
			}

			worker.Kill()
			for limit := time.Now().Add(time.Minute); script.Working(); time.Sleep(time.Millisecond) {
				if time.Now().After(limit) {
					t.Fatal("Working is still true after the script's last process died")
				}
			}
		})
	}
}

// A script shares its process group with its caller. The caller's next command must not count as
// part of the script, because that command may be waiting for the script's lock.
func TestCallersNextCommandIsNotPartOfTheScript(t *testing.T) {
	first, next := exec.Command("sleep", "600"), exec.Command("sleep", "600")
	if err := first.Start(); err != nil {
		t.Fatal(err)
	}
	script := Follow(first.Process.Pid, StartOf(first.Process.Pid))

	first.Process.Kill()
	first.Wait()
	if err := next.Start(); err != nil {
		t.Fatal(err)
	}
	defer next.Wait()
	defer next.Process.Kill()

	script.Working()
	if _, taken := script.members[next.Process.Pid]; taken {
		t.Error("the caller's next command counts as part of the script")
	}
}
