package main

import (
	"strings"
	"testing"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/cause"
	"github.com/lockrun/lockrun/internal/cli/config"
)

func TestASkipForALeaseThatIsOnlyRememberedWarns(t *testing.T) {
	c := &contender{call: call{cfg: &config.Config{}}, req: backends.Request{Key: "k"}}

	for kind, warns := range map[cause.Kind]bool{cause.Remembered: true, cause.Job: false} {
		warning := c.refusalWarning(cause.With(&backends.HeldError{Key: "k", Holder: "ann"}, cause.Cause{Kind: kind}))
		if strings.HasPrefix(warning, "nothing ran") != warns {
			t.Errorf("cause %d: warning %q", kind, warning)
		}
	}
}
