package testscripts

import (
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"
)

// inCron runs cron in a mount namespace that has our crontab, /usr/local/bin and /var/lib, so the example runs unchanged.
const inCron = `set -e
mkdir -p spool/crontabs empty lib
install -m 600 "$1/examples/crontab" spool/crontabs/root
ln -s "$2/lockrun" .
mount --bind spool /var/spool/cron
mount --bind empty /etc/cron.d
mount --bind /dev/null /etc/crontab
mount --bind . /usr/local/bin
mount --bind lib /var/lib
mount -t tmpfs tmpfs /run
exec cron -f -L 15`

// TestCrontabExample runs examples/crontab under a real cron: two lines, one tick, one run. It waits up to a minute, because only
// cron can show how it reads the file and what environment it gives a job.
func TestCrontabExample(t *testing.T) {
	t.Parallel()
	need(t, "root", "unshare", "cron")
	h := example(t)
	h.backend = "sqlite://" + h.file("lib/lockrun/lockrun.db")
	h.program("order-reconcile", `echo "$LOCKRUN_KEY $LOCKRUN_RUN_ID" >>`+h.file("ran")+"; sleep 1")
	log := h.stream()
	cmd := exec.Command("unshare", "--mount", "--propagation", "private", "sh", "-c", inCron, "sh", repo, binDir)
	cmd.Dir, cmd.Stderr, cmd.SysProcAttr = h.dir, log, &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	check(t, cmd.Start())
	defer func() { _ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL); _ = cmd.Wait() }()
	h.touch("ran")
	if !holdsWithin(3*time.Minute, func() bool { return h.read(h.file("ran")) != "" }) {
		t.Fatalf("cron did not run the job; it said: %s", h.read(log.Name()))
	}
	for _, outcome := range []string{"succeeded", "skipped,done"} {
		h.await("one line is "+outcome, func() bool { return h.lockrun(0, "history", "--json", "--outcome", outcome).stdout() != "" })
	}
	if ran := h.read(h.file("ran")); strings.Count(ran, "\n") != 1 || !strings.HasPrefix(ran, "order-reconcile 20") {
		t.Errorf("want one run with its key and tick, got %q", ran)
	}
}
