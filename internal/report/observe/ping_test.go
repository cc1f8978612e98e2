package observe

import (
	"testing"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/run"
)

// The command has exited with 0, which Healthchecks would count as a success.
func TestUnwrittenOutputIsPingedAsAFailure(t *testing.T) {
	e := run.Ending{Outcome: backends.Failed, Exit: run.No, Job: run.Result{ExitCode: new(0)}}
	if got := pingPath(e, 1); got != "/1" {
		t.Errorf("pinged %s", got)
	}
}
