package doctor

import (
	"strings"
	"testing"
	"time"
)

// A proxy or a member with a wrong clock lets a second run take a healthy lease.
func TestClockAdviceStatesItsCondition(t *testing.T) {
	var checker Checker
	checker.checkClock("etcd://h", "", 90*time.Second, time.Millisecond)

	if c := checker.checks[0]; !c.OK || !strings.Contains(c.Remedy, "only if the store's servers and proxies") {
		t.Errorf("the finding is %+v", c)
	}
}
