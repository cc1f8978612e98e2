package verbs

import (
	"errors"
	"strings"

	"github.com/lockrun/lockrun/internal/show"
)

// doStatus shows who holds what.
func doStatus(c *Call) error {
	if c.Cfg.Watch {
		return c.showUntilStopped(show.Watch)
	}

	err := c.show(show.Status)
	if err == nil || errors.Is(err, No) {
		noteLocalStore(c)
	}

	return err
}

// noteLocalStore tells a person who may expect the whole fleet that no other host shares these locks.
func noteLocalStore(c *Call) {
	who := "this host"
	for _, st := range c.Cfg.Backends {
		if st.URL == "" {
			who = "this host and user"
		} else if !strings.HasPrefix(st.URL, "sqlite:") {
			return
		}
	}

	c.UI.Notice("this store is for %s only; to see a shared one, use --backend", who)
}
