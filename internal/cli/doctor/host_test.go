package doctor

import (
	"errors"
	"strings"
	"testing"
	"time"
)

func TestHostClockFindings(t *testing.T) {
	var checker Checker
	checker.checkNTP(false, 0, errors.New("EPERM"))
	checker.checkNTP(true, 12*time.Millisecond, nil)
	checker.checkNTP(false, 0, nil)
	checker.checkSuspend(false)
	checker.checkSuspend(true)
	for i, want := range []string{
		"whether NTP synchronises this host's clock: EPERM []", "clock within 12ms []", "not synchronised [run chrony",
		"may stop during suspend [do not suspend", "keep running during suspend []",
	} {
		if c := checker.checks[i]; !c.OK || !strings.Contains(c.Cause+" ["+c.Remedy+"]", want) {
			t.Errorf("%+v, want %s", c, want)
		}
	}
}
