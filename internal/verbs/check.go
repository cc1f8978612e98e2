package verbs

import "github.com/lockrun/lockrun/internal/show"

// doCheck names the jobs that need a look.
func doCheck(c *Call) error { return c.show(show.Check) }
