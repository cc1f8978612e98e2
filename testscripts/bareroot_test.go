//go:build linux

package testscripts

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/lockrun/lockrun/internal/testkit/testserver"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
	"github.com/lockrun/lockrun/internal/testkit/tier"
)

// bareSteps run in order. JOB stands for "/lockrun version", because the root directory has no
// other program. output is a regexp for the combined stdout and stderr.
var bareSteps = []struct {
	env, line string
	code      int
	output    string
}{
	{"", "--key k JOB", 0, jobRan},
	{"", "--key k -- /lockrun --key k JOB", 75, nested},
	{"", "--key k -- sh", 127, "sh: not found"},
	{"", "status k", 1, "free"},
	{"", "history --json k", 0, `"outcome":"succeeded"`},
	{"", "doctor", 0, "/proc is not mounted"},
	{"", "--key k --hook succeeded=true JOB", 0, "the hook for succeeded: cannot execute /bin/sh"},
	{"", "--key s --schedule @yearly JOB", 0, jobRan},
	{"", "--key s --schedule @yearly JOB", 76, "^$|which is done"},
	{"TZ=Europe/Berlin", "--key z --schedule @yearly JOB", 0, jobRan},
	{"", "history --json z", 0, `"run_id":"\d+-12-31T23:00:00Z"`}, // must not fall back to UTC
	{"LOCKRUN_SCHEDULE=CRON_TZ=Europe/Berlin 0 1 * * *", "--key b JOB", 0, jobRan},
	{"TZ=UTC", "--key u --schedule @yearly JOB", 0, jobRan},
	{"", "--key k -b redis://somewhere.invalid --backend-timeout 1s JOB", 69, "DNS lookup"},
	{"", "--key k -b REDIS JOB", 0, jobRan},
	{"", "--key k -b REDIS -- /lockrun --key k -b REDIS JOB", 75, nested},
}

const nested = "held by the enclosing job"

// lockrun must work with nothing but its own binary, as in a "FROM scratch" image: no /proc, /tmp,
// /etc/passwd, time zone database, shell or environment variables.
func TestBareRoot(t *testing.T) {
	tier.Only(t, tier.Tools)
	t.Parallel()
	need(t, "root", "unshare", "make", "musl-gcc")
	words := strings.NewReplacer("JOB", "-- /lockrun version", "REDIS", testserver.StartRedis(t, testserver.RedisConfig{}).URL())
	for _, how := range []string{"static-pure", "build"} {
		root := t.TempDir()
		testutil.Check(t, runMake(root+"/lockrun", how))
		for _, asPID1 := range []uintptr{0, syscall.CLONE_NEWPID} {
			os.RemoveAll(root + "/var")
			for _, s := range bareSteps {
				cmd := exec.Command("/lockrun", strings.Fields(words.Replace(s.line))...)
				cmd.Dir, cmd.Env, cmd.SysProcAttr = "/", []string{s.env}, &syscall.SysProcAttr{Chroot: root, Cloneflags: asPID1}
				if out, err := cmd.CombinedOutput(); cmd.ProcessState.ExitCode() != s.code || !regexp.MustCompile(s.output).Match(out) {
					t.Errorf("%s, as PID 1: %v, %+v: %v: %s", how, asPID1 != 0, s, err, out)
				}
			}
		}
		if fi, err := os.Stat(root + "/var/lib/lockrun/lockrun.db"); err != nil || fi.Mode().Perm() != 0o640 {
			t.Errorf("root's default store: %v, %v", fi, err)
		}
	}
}
