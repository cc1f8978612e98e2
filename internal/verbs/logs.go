package verbs

import (
	"context"

	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/show"
	"github.com/lockrun/lockrun/internal/survey"
)

// doLogs prints the last output of a run that did not succeed.
func doLogs(c *Call) error {
	return c.show(func(ctx context.Context, from survey.Source, cfg *config.Config, p *show.Page) (bool, error) {
		found, err := show.Logs(ctx, from, cfg, p)
		if err == nil && !found {
			c.UI.Err("no output was kept for %q; to keep what failed runs print, use --keep-output 16KB", cfg.Keys[0])
		}
		return found, err
	})
}
