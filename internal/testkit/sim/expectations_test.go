package sim

import (
	"fmt"
	"testing"
)

func TestAppliedSchedules(t *testing.T) {
	for seed := range max(*seeds, 10) {
		checkPlan(t, fmt.Sprint("seed ", seed), generateApplies(seed))
	}
}
