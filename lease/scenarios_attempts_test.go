package lease

import (
	"fmt"
	"strings"
	"testing"
)

func TestAttemptScenarios(t *testing.T) {
	runScenarios(t, map[string]string{
		"failures and crashes count, and a rerun gets past them": `
			A takes run=r attempts=2 = attempt 1
			A ends failed
			B takes run=r attempts=2 = attempt 2
			wait 61s
			C takes run=r attempts=2 = never: run "r" has no attempt left (2 of 2 used); the last attempt started on B and was cut short (crashed), so its work may be half done
			history limit=1 = skipped C
			C takes run=r attempts=2 rerun = attempt 3, takeover
			C ends succeeded
			A takes run=r attempts=2 = done`,
		"a run without the limit counts too": `
			A takes run=r = attempt 1
			A ends timeout
			B takes run=r attempts=1 = never: run "r" has no attempt left (1 of 1 used); the last attempt started on A and was cut short (timeout), so its work may be half done`,
		"refusals, and leases whose command did not start, do not count": `
			A takes run=r attempts=1 = attempt 1
			B takes run=r attempts=1 last = held by A for 1m0s: this tick or run id is already running
			A gives up
			B takes run=r attempts=1 = attempt 1
			B ends not-started
			C takes run=r attempts=1 = attempt 1`,
		"a lease that was never confirmed does not count": `
			A takes run=r attempts=1 provisional=5s = attempt 1
			wait 6s
			B takes run=r attempts=1 provisional=5s = attempt 1, takeover
			B renews
			wait 61s
			C takes run=r attempts=1 = never: run "r" has no attempt left (1 of 1 used); the last attempt started on B and was cut short (crashed), so its work may be half done`,
		"a lease that expired while its run was still acquiring it does not count": `
			A takes run=r attempts=1 = attempt 1
			wait 61s
			A takes again = attempt 1, takeover`,
		"a standby does not take over the last attempt": `
			A takes run=r attempts=1 = attempt 1
			B waits run=r attempts=1 standby
			wait 61s
			B is woken = yes
			B takes again = never: run "r" has no attempt left (1 of 1 used); the last attempt started on A and was cut short (crashed), so its work may be half done`,
		"a replacer does not stop the last attempt": `
			A takes run=r attempts=1 = attempt 1
			B takes run=r attempts=1 replace = never: this tick or run id is already running`,
	})
}

func TestAttemptCountsSurviveArchiving(t *testing.T) {
	fail := func(run string, from, to int) (lines string) {
		for n := from; n <= to; n++ {
			lines += fmt.Sprintf("A takes run=%s = attempt %d\nA ends failed\n", run, n)
		}
		return lines
	}
	others := func(hour int) (lines string) {
		for minute := range 24 {
			lines += fail(fmt.Sprintf("2000-01-01T%02d:%02d:00Z schedule=@daily", hour, minute), 1, 1)
		}
		return lines
	}
	refused := func(run string, n int) string {
		id, _, _ := strings.Cut(run, " ")
		return fmt.Sprintf("B takes run=%s attempts=%d = never: run %q has no attempt left (%[2]d of %[2]d used)", run, n, id)
	}

	const tick = "2000-01-01T00:00:00Z schedule=@daily"
	runScenarios(t, map[string]string{
		"a run id": fail("r", 1, 1) + others(1) + refused("r", 1),
		"a tick":   fail(tick, 1, 2) + others(1) + refused(tick, 2),
		"more attempts than a tick range can encode": fail(tick, 1, 2) + others(1) + fail(tick, 3, 30) + others(2) + others(3) + refused(tick, 30),
	})
}
