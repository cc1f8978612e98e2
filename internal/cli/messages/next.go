package messages

import (
	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/run"
	"github.com/lockrun/lockrun/internal/report/terminal"
)

// Whoever reads cron's mail at night has not typed the job's line, and may not know lockrun. So a message about a run that
// needs a person ends with the command to type next.

func (n *Narrator) advise() terminal.Adviser { return terminal.AdviserFor(n.Cfg) }

// next returns the end of such a message. It returns "" for a person who is watching the run.
func (n *Narrator) next(line string) string {
	if n.Watched() {
		return ""
	}
	return terminal.Then("; next", line)
}

// nextAfter is next for a job that lockrun has ended. If a person has asked for that, or the message has its own remedy, it
// returns "".
func (n *Narrator) nextAfter(e run.Ending) string {
	if e.Outcome != backends.Lost && e.Outcome != backends.TimedOut {
		return ""
	}
	return n.next(n.advise().Check(n.Cfg.Key))
}
