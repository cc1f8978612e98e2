package verbs

import (
	"context"

	"github.com/lockrun/lockrun/internal/cli/config"
	"github.com/lockrun/lockrun/internal/client/survey"
	"github.com/lockrun/lockrun/internal/report/show"
	"github.com/lockrun/lockrun/internal/ui"
)

var checkRow = &config.Verb{
	Name: "check", Args: "[KEY... --succeeded-within D]", MaxArgs: config.Unlimited,
	Help: "exit 0 if the jobs are healthy, or say why not and exit 1",
	Long: "Without KEY it names each job that needs a look, as the page does: what it is, how it failed, what it printed, and how to run it again. " +
		"It also lists silent hosts and unresolved runs (interrupted, with no attempt left), which do not change the exit code. " +
		"With KEY it asks for a recent success.\n" +
		"Use it in monitoring, or before a job that needs the result of another:\n" +
		"lockrun check extract --succeeded-within 12h && lockrun --key load -- ./load",

	Access: config.Reads, Since: config.SecondRelease,
	Options: "prefix succeeded-within",
	Check:   checkTimeLimit,
}

func checkTimeLimit(in *config.Input) {
	switch named := len(in.Keys) > 0; {
	case named && !in.Given("succeeded-within"):
		in.Reject("no time limit given; add one like --succeeded-within 26h, or ask for the job's health with lockrun check --prefix %s",
			ui.ShellWord(in.Keys[0]))
	case named:
	case !in.Flagged("succeeded-within"): // a variable or a file sets it for checks of named keys
		in.Within = 0
	case !in.Flagged("prefix"): // a script's $KEY may be empty
		in.Reject("an argument is missing; write lockrun check KEY... --succeeded-within D")
	}
}

// doCheck names the jobs that need a look.
func doCheck(c *Call) error {
	return c.show(noStandIn, func(ctx context.Context, from survey.Source, cfg *config.Config, p *show.Page) (bool, error) {
		found, err := show.Check(ctx, from, cfg, p)

		switch {
		case err != nil, found.Jobs > 0, found.Troubled > 0:
		case cfg.Prefix != "":
			c.UI.Warn("nothing was checked: no job that begins with %q has run on %s", cfg.Prefix, from.Name())
		default:
			c.UI.Warn("nothing was checked: no job has run on %s; if yours use another store, name it with --backend", from.Name())
		}

		unshared := len(cfg.Backends) == 1 && cfg.Backends[0].URL == "" // then a job looks fine on each host, and runs on all
		if unshared && found.Jobs > 0 && len(cfg.Keys) == 0 {
			noteLocalStore(c)
		}

		if len(found.SilentHosts) > 0 { // the other hosts do their work, so no job needs a look
			c.UI.Warn("%s", goneSilent(found.SilentHosts))
		}

		return found.Troubled == 0, err
	})
}
