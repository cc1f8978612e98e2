package doctor

import (
	"errors"
	"strings"
	"testing"
	"time"
)

func TestHostClockFindings(t *testing.T) {
	var e Exam
	e.checkNTP(false, 0, errors.New("EPERM"))
	e.checkNTP(true, 12*time.Millisecond, nil)
	e.checkNTP(false, 0, nil)
	e.checkSuspend(false)
	e.checkSuspend(true)
	for i, want := range []string{
		"whether NTP synchronises this host's clock: EPERM []", "clock within 12ms []", "not synchronised [run chrony",
		"may stop during suspend [do not suspend", "keep running during suspend []",
	} {
		if c := e.checks[i]; !c.OK || !strings.Contains(c.Cause+" ["+c.Remedy+"]", want) {
			t.Errorf("%+v, want %s", c, want)
		}
	}
}
