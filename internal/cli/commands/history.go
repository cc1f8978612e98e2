package commands

import (
	"context"

	"github.com/lockrun/lockrun/internal/cli/invocation"
	"github.com/lockrun/lockrun/internal/client/survey"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/report/terminal"
)

var historyRow = &config.Command{
	Name: "history", Args: "[KEY]", MaxArgs: 1,
	Help: "show finished and skipped runs, newest first",
	Long: "The table also shows missed ticks and operator actions (paused, resumed, forgotten). It omits runs that were skipped as already done.\n" +
		"--json includes those skipped runs, but omits missed ticks and operator actions. Use --outcome to select any kind of entry.",

	Access:  config.Reads,
	Options: "prefix run-id json limit since outcome follow interval", FlagsOnly: "run-id",
	Variants: map[string]config.Variant{
		"run-id":   {Help: "show only the entries of this run id or tick of KEY", Default: "all"},
		"interval": {Help: "how often `--follow` polls the store"},
	},
	Check: checkHistory,
}

func checkHistory(in *config.Input) {
	if !in.Follow && in.Flagged("interval") {
		in.Reject("--interval needs --follow")
	}
	if in.RunID != "" && len(in.Keys) == 0 {
		in.Reject("--run-id needs a key; use lockrun history KEY --run-id ID")
	}

	if in.Limit == 0 && !in.JSON {
		in.Limit = 20
	}
}

func doHistory(inv *invocation.Invocation) error {
	if inv.Cfg.Follow {
		return showUntilStopped(inv, terminal.Follow)
	}
	return show(inv, partialOK, func(ctx context.Context, from survey.Source, cfg *config.Config, p *terminal.Page) (bool, error) {
		return true, terminal.History(ctx, from, cfg, p, inv.UI)
	})
}
