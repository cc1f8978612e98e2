package testscripts

import (
	"strings"
	"testing"

	"github.com/lockrun/lockrun/internal/testkit/tier"
)

// Debian's crontab program installs empty input, so a failed conversion must give it something that
// it rejects.
func TestFailedConversionInstallsNothing(t *testing.T) {
	tier.Only(t, tier.Tools)
	t.Parallel()
	need(t, "root", "unshare", "cron", "bash")
	h := newCronHost(t, "web-1", t.TempDir(), "")
	h.mustRun("echo '@daily job' | crontab -; echo '61 * * * * job' >bad; crontab -l >good")

	for _, line := range []string{
		"lockrun crontab --tll 1m good", "lockrun crontab bad", "lockrun crontab --adopt bad", "lockrun crontab missing", "false | lockrun crontab --undo",
	} {
		out, err := h.inside(line + " | crontab -").CombinedOutput()
		if err == nil || !strings.Contains(string(out), "bad minute") {
			t.Errorf("%s: %v: %s", line, err, out)
		}
		h.mustRun("crontab -l | cmp - good")
	}

	// Files, and the modes that print no crontab, receive nothing.
	h.mustRun("exec 2>/dev/null; lockrun crontab bad >out || cat out; lockrun crontab --apply bad | cat; lockrun crontab --check missing | cat")
}
