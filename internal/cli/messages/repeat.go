package messages

import (
	"fmt"

	"github.com/lockrun/lockrun/internal/config"
)

// repeatWarning is for a line that has only a lock, and that a late host has just started again. A run that may wait is meant to
// follow another. So is one that a person or a pipeline has started, and a script may take a lock for any request.
func (n *Narrator) repeatWarning() string {
	earlier := n.run.Lease.FirstRepeat()

	onPurpose := n.Cfg.Wait > 0 || n.run.Spec.Script || n.UI.OnTerminal() || config.Variable(n.Env, "CI") != ""
	if earlier == nil || onPurpose {
		return ""
	}

	host := earlier.Holder
	if host == n.Cfg.Holder { // the hosts share a --holder
		host = earlier.Host
	}

	return fmt.Sprintf("%q is running a second time: host %s started it in the same minute and succeeded; "+
		"a lock only prevents overlapping runs; to run the job once per scheduled time, "+
		"add --schedule with the job's cron expression (in quotes) on each host", n.Cfg.Key, host)
}
