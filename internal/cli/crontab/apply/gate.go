package apply

import (
	"fmt"
	"slices"
	"strings"

	"github.com/lockrun/lockrun/internal/cli/crontab"
	"github.com/lockrun/lockrun/internal/cli/invocation"
	"github.com/lockrun/lockrun/internal/ui"
)

// objection is a finding of one of --apply's checks. From the severity Risk upwards, it refuses the
// crontab.
type objection struct {
	crontab.Finding

	// remedy completes the closing line. A Risk gives the condition under which --force is right,
	// as in "if the change is intended". A Fault may give advice that all its lines share.
	remedy string

	hidesWarning bool // the warnings about a refused line would give another remedy
	isFinal      bool // Text is a closing line, so --force omits it

	print func(format string, a ...any) // replaces Warn for a mere remark; may be nil
}

func objectionsOf(findings []crontab.Finding, remedy string) (objections []objection) {
	for _, f := range findings {
		objections = append(objections, objection{Finding: f, remedy: remedy})
	}
	return objections
}

func worstOf(objections []objection) (worst crontab.Severity) {
	for _, o := range objections {
		worst = max(worst, o.Severity)
	}
	return worst
}

// gate collects the objections of all checks. Because --force overrides them all, a check must not
// print its own refusal: the advice for one refusal could override another that the user never saw.
type gate struct {
	ui     *ui.Printer
	forced bool
	checks [][]objection

	// ifForced holds the faults that only a forced run would have. They take the place of advice to
	// use --force.
	ifForced []objection
}

// add adds the objections of one check.
func (g *gate) add(objections ...objection) { g.checks = append(g.checks, objections) }

// warn adds a warning that is not about a line of the source file.
func (g *gate) warn(format string, a ...any) {
	g.add(objection{Finding: crontab.Finding{Text: fmt.Sprintf(format, a...)}})
}

// end refuses the crontab without further checks, unless it is forced. text includes the remedy.
func (g *gate) end(text string) error {
	g.add(objection{Finding: crontab.Finding{Text: text, Severity: crontab.Risk}, isFinal: true})
	return g.decide()
}

// decide prints the objections added since its last call, and returns an error if any of them
// refuses the crontab.
func (g *gate) decide() error {
	refuses := func(o objection) bool {
		return o.Severity == crontab.Error || (o.Severity >= crontab.Risk && !g.forced)
	}

	if !g.forced && worstOf(slices.Concat(g.checks...)) == crontab.Risk {
		g.add(g.ifForced...)
	}

	// The checks after the last refusal only remark on a crontab that will not be installed.
	for i, objections := range slices.Backward(g.checks) {
		if slices.ContainsFunc(objections, refuses) {
			g.checks = g.checks[:i+1]
			break
		}
	}
	all := slices.Concat(g.checks...)
	g.checks = nil

	var refusals []objection
	hidden := map[int]bool{}
	for _, o := range all {
		if refuses(o) {
			refusals = append(refusals, o)
			hidden[o.Line] = hidden[o.Line] || o.hidesWarning
		}
	}

	for _, o := range all {
		switch {
		case refuses(o):
			g.ui.Err("%s", o.Finding)
		case o.isFinal, hidden[o.Line]:
		case o.print != nil:
			o.print("%s", o.Finding)
		default:
			g.ui.Warn("%s", o.Finding)
		}
		g.ui.Flush() // the printer drops messages when its queue is full
	}

	if len(refusals) == 0 {
		return nil
	}
	return g.conclude(refusals)
}

// conclude prints the closing line for the most severe refusals, and returns their error.
func (g *gate) conclude(refusals []objection) error {
	worst := worstOf(refusals)

	var remedies []string
	for _, o := range refusals {
		if o.Severity == worst && o.remedy != "" && !slices.Contains(remedies, o.remedy) {
			remedies = append(remedies, o.remedy)
		}
	}

	switch {
	case worst == crontab.Error:
		return invocation.ErrUsage
	case worst == crontab.Fault:
		g.ui.Err("%s", strings.Join(append([]string{"nothing was changed"}, remedies...), "; "))
	case len(remedies) > 0:
		g.ui.Err("nothing was changed; %s, add --force", strings.Join(remedies, ", and "))
	}
	return invocation.ErrFailed
}
