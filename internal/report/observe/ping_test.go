package observe

import (
	"testing"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/run"
)

// The command exited 0, so pinging its own exit code would make Healthchecks record a success.
func TestUnwrittenOutputIsPingedAsAFailure(t *testing.T) {
	e := run.Ending{Outcome: backends.Failed, Exit: run.No, Job: run.Result{ExitCode: new(0)}}
	if got := pingPath(e, 1); got != "/1" {
		t.Errorf("pinged %s", got)
	}
}
