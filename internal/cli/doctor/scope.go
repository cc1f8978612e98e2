package doctor

import (
	"errors"
	"strings"

	"github.com/lockrun/lockrun/internal/client/storeset"
	"github.com/lockrun/lockrun/internal/core"
)

// checkScope reports which clients share the store's locks. Two hosts exclude each other only if
// they have the same scope.
func (e *Exam) checkScope(b core.Backend, role string, store *storeset.Member) {
	check := role + "scope"
	if store.Embedded {
		e.pass(b.Name(), check, "this host and user only", "")
		return
	}

	scope, err := ask(e, b.Scope)
	switch {
	case errors.Is(err, errors.ErrUnsupported):
		e.pass(b.Name(), check, "all clients of "+b.Name(), "")
	case err != nil:
		e.pass(b.Name(), check, "not checked: "+err.Error(), "make sure that all hosts reach the same store")
	default:
		e.pass(b.Name(), check, scope, "")
	}
}

// checkCautions reports the configuration warnings that a run would print.
func (e *Exam) checkCautions() {
	for _, text := range e.Cfg.Cautions {
		cause, remedy, _ := strings.Cut(text, "; ")
		e.pass("host", "settings", cause, remedy)
	}
}
