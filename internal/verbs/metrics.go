package verbs

import (
	"context"

	"github.com/lockrun/lockrun/internal/web"
)

// doMetrics prints what the page has at /metrics, or serves only that.
func doMetrics(c *Call) error {
	if c.Cfg.Listen != "" {
		return doServe(c)
	}

	p := c.page()
	if err := web.WriteMetrics(context.Background(), pageOptions(c), p.Untrusted()); err != nil {
		return err
	}

	return c.printed(p.Flush(), nil)
}
