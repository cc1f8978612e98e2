package verbs

import "github.com/lockrun/lockrun/internal/show"

// doHistory shows finished and refused runs.
func doHistory(c *Call) error {
	if c.Cfg.Follow {
		return c.showUntilStopped(show.Follow)
	}
	return c.show(show.History)
}
