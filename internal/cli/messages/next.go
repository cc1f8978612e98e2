package messages

import (
	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/run"
	"github.com/lockrun/lockrun/internal/report/terminal"
)

// The person who reads cron's mail may not have written the job or know lockrun, so a message that
// requires action ends with the command to run next.

func (n *Narrator) advise() terminal.Adviser { return terminal.AdviserFor(n.Cfg) }

// nextStep returns a message suffix that suggests the command line. It returns "" if someone is
// watching the run.
func (n *Narrator) next(line string) string {
	if n.Watched() {
		return ""
	}
	return terminal.Then("; next", line)
}

// nextStepAfter returns the nextStep suffix for a job that lost its lease or timed out. It returns
// "" for other outcomes, which an operator requested or whose message includes a remedy.
func (n *Narrator) nextAfter(e run.Ending) string {
	if e.Outcome != backends.Lost && e.Outcome != backends.TimedOut {
		return ""
	}
	return n.next(n.advise().Check(n.Cfg.Key))
}
