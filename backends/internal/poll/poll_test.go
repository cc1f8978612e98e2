package poll

import (
	"context"
	"errors"
	"testing"

	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

func TestADeadlineIsNotReportedAsAChange(t *testing.T) {
	err := While(testutil.Overdue{Context: t.Context()}, func() (bool, error) { return true, nil })
	if !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("got %v, want the deadline's error", err)
	}
}
