package state

import (
	"strings"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/record/reason"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

// These tests cover what a key's document reports to users: why a run was refused, and what
// happened before the run.

// A host that cannot interpret one of the ledger's schedules cannot resume tracking its own
// schedule, so each of its runs would warn about the same tick.
func TestUnreadableLedgerSuppressesTickWarning(t *testing.T) {
	for zone, uncounted := range map[string]time.Time{"UTC": clock(2 * hour).Now, "Mars/Olympus": {}} {
		d := blank()
		d.Ledger.Calendars = []Calendar{
			{Schedule: "0 * * * *", Zone: "UTC", Until: clock(hour).Now.Unix(), Over: true},
			{Schedule: "30 0 * * *", Zone: zone, Until: clock(5 * hour).Now.Unix()},
		}

		r := request(tickAt(5 * hour))
		r.Schedule, r.Zone = "0 * * * *", "UTC"
		want(t, "with another schedule in "+zone, d.Uncounted(r, clock(5*hour)), uncounted)
	}
}

// A resume may end the pause rule but fail to update the key's document, which then keeps a stale
// copy of the pause.
func TestAStaleCopyOfAPauseHidesNoMissedTick(t *testing.T) {
	d := blank()
	d.Rules.Set(backends.PrefixScope(""), backends.Pause{By: "ann"}, clock(0))
	d.storePauses(nil, nil, clock(0))
	testutil.Check(t, d.Rules.End(backends.PrefixScope(""), clock(2*hour)))
	want(t, "the key has a copy", d.hasCopy(), true)

	past := d.obstacles(nil, clock(4*hour))
	want(t, "a tick in the pause", past.entryAt(clock(hour).Now.Unix()), paused)
	want(t, "a tick after the pause", past.entryAt(clock(3*hour).Now.Unix()), missed)
}

// After losing its data, the store counts the second attempt as the first, so only that attempt's
// record shows that the job has run twice.
func TestRepeatedRunIsDetectedAfterDataLoss(t *testing.T) {
	first := take(t, blank(), request("tonight"), clock(0))

	d := blank()
	release(t, d, take(t, d, request("another"), clock(hour)), backends.Succeeded, clock(hour))
	want(t, "after another run id", d.RepeatedAfter(first), false)

	release(t, d, take(t, d, request("tonight"), clock(2*hour)), backends.Succeeded, clock(2*hour))
	want(t, "after the same run id", d.RepeatedAfter(first), true)
}

func TestRefusalNamesJobHoldingAdditionalKey(t *testing.T) {
	d, additional := blank(), request("")
	additional.Job = "backup"
	take(t, d, additional, clock(0))

	_, err := d.Acquire(request(""), backends.DefaultKeep, clock(time.Second))
	if message := heldError(t, err).Error(); !strings.Contains(message, `for the job "backup"`) {
		t.Errorf("the refusal is: %s", message)
	}
}

func TestTheHistoryGetsOneRowForAKeyThatPausesItself(t *testing.T) {
	d, r := blank(), request("")
	r.PauseAfter = 1

	l := take(t, d, r, clock(0))
	d.AdoptLimit(r, clock(0))
	_, found := d.AutoPauseRecord(clock(0))
	want(t, "a row before the failure", found, false)

	release(t, d, l, backends.Failed, clock(time.Second))
	d.Encode(clock(time.Second)) // encoding counts the failure

	row, found := d.AutoPauseRecord(clock(time.Second))
	want(t, "a row after the failure", found, true)
	want(t, "outcome", row.Outcome, backends.WasPaused)
	want(t, "by", row.Holder, reason.PauseAfter)
	want(t, "reason", row.Reason, "a run has not succeeded")
	want(t, "time", row.StartedAt, clock(time.Second+time.Microsecond).Now)

	later, _ := d.AutoPauseRecord(clock(hour))
	want(t, "the owner, which deduplicates the row", later.Owner, row.Owner)
}
