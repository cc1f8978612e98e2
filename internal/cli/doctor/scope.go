package doctor

import (
	"errors"
	"strings"

	"github.com/lockrun/lockrun/internal/client/storeset"
	"github.com/lockrun/lockrun/internal/core"
)

// checkScope reports which clients share the store's locks. Two hosts exclude each other only if
// they have the same scope.
func (c *Checker) checkScope(b core.Backend, role string, store *storeset.Member) {
	check := role + "scope"
	if store.Embedded {
		c.pass(b.Name(), check, "this host and user only", "")
		return
	}

	scope, err := withTimeout(c, b.Scope)
	switch {
	case errors.Is(err, errors.ErrUnsupported):
		c.pass(b.Name(), check, "all clients of "+b.Name(), "")
	case err != nil:
		c.pass(b.Name(), check, "not checked: "+err.Error(), "make sure that all hosts reach the same store")
	default:
		c.pass(b.Name(), check, scope, "")
	}
}

// checkSeriousWarnings reports the configuration warnings that a run would print.
func (c *Checker) checkSeriousWarnings() {
	for _, text := range c.Cfg.SeriousWarnings {
		cause, remedy, _ := strings.Cut(text, "; ")
		c.pass("host", "settings", cause, remedy)
	}
}
