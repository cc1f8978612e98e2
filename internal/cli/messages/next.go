package messages

import (
	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/run"
	"github.com/lockrun/lockrun/internal/report/terminal"
)

// The person who reads cron's mail may not have written the job or know lockrun, so a message that
// requires action ends with the command to run next.

func (l *Listener) advise() terminal.Adviser { return terminal.AdviserFor(l.Cfg) }

// nextStep returns a message suffix that suggests the command line. It returns "" if someone is
// watching the run.
func (l *Listener) nextStep(line string) string {
	if l.Watched() {
		return ""
	}
	return terminal.Then("; next", line)
}

// nextStepAfter returns the nextStep suffix for a job that lost its lease or timed out. It returns
// "" for other outcomes, which an operator requested or whose message includes a remedy.
func (l *Listener) nextStepAfter(e run.Ending) string {
	if e.Outcome != backends.Lost && e.Outcome != backends.TimedOut {
		return ""
	}
	return l.nextStep(l.advise().Check(l.Cfg.Key))
}
