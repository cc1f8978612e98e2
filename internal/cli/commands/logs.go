package commands

import (
	"context"
	"fmt"

	"github.com/lockrun/lockrun/internal/cli/invocation"
	"github.com/lockrun/lockrun/internal/client/survey"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/report/terminal"
)

var logsRow = &config.Command{
	Name: "logs", Args: "KEY", MinArgs: 1, MaxArgs: 1,
	Help: "show the stored output of a run",
	Long: "By default, logs prints the output of the newest failed run (see --keep-output), or if there is none, " +
		"the newest output snapshot (see --live-output). Exits 1 if there is no output.",

	Access:  config.Reads,
	Options: "run-id token latest", FlagsOnly: "run-id",
	Variants: map[string]config.Variant{
		"run-id": {Help: "show the newest output of this run id or tick"},
	},
	Check: checkLogs,
}

func checkLogs(in *config.Input) {
	switch {
	case in.Latest && in.Flagged("token"):
		in.Reject("--latest and --token each select a run; use only one of them")
	case in.RunID != "" && (in.Latest || in.Flagged("token")):
		in.Reject("--run-id cannot be combined with --token or --latest, because each selects a run; use only one of them")
	case in.Latest, in.RunID != "":
		in.Token = 0 // the flag overrides LOCKRUN_TOKEN
	}
}

// doLogs prints a run's output on stdout, and identifies the run on stderr.
func doLogs(inv *invocation.Invocation) error {
	return show(inv, partialOK, func(ctx context.Context, from survey.Source, cfg *config.Config, p *terminal.Page) (bool, error) {
		log, err := terminal.FindLog(ctx, from, terminal.LogQuery{Key: cfg.Keys[0], Token: cfg.Token, Latest: cfg.Latest, RunID: cfg.RunID})
		if err != nil {
			return false, err
		}
		if log.Output == "" {
			inv.UI.Err("%s", log.WhyEmpty(terminal.AdviserFor(cfg)))
			return false, nil
		}

		// The caption comes last, so that long output does not scroll it off the screen.
		fmt.Fprint(p.Untrusted(), log.Output)
		_ = p.Flush() // show flushes again, and reports the error

		switch caption, essential := log.Caption(); {
		case log.Incomplete != nil:
			inv.UI.Warn("%s; newer output may exist: %v", caption, log.Incomplete)
		case essential:
			inv.UI.Announce("%s", caption)
		default:
			inv.UI.Notice("%s", caption)
		}
		return true, nil
	})
}
