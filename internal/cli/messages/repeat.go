package messages

import (
	"fmt"

	"github.com/lockrun/lockrun/internal/config"
)

// repeatWarning warns if a job without --schedule is running again because this host started it
// after another host had finished it. The repetition is assumed to be intended if the run uses
// --wait, was started by a person or by CI, or belongs to a script, which may acquire the lock for
// each request.
func (l *Listener) repeatWarning() string {
	earlier := l.run.Lease.FirstRepeat()

	onPurpose := l.Cfg.Wait > 0 || l.run.Spec.Script || l.UI.OnTerminal() || config.Variable(l.Env, "CI") != ""
	if earlier == nil || onPurpose {
		return ""
	}

	host := earlier.Holder
	if host == l.Cfg.Holder { // the hosts share a --holder
		host = earlier.Host
	}

	return fmt.Sprintf("%q is running a second time: host %s started it in the same minute and succeeded; "+
		"a lock only prevents overlapping runs; to run the job once per scheduled time, "+
		"add --schedule with the job's cron expression (in quotes) on each host, unless another line has the same key and times", l.Cfg.Key, host)
}
