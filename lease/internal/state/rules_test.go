package state

import (
	"errors"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

const day = 24 * time.Hour

// clock returns an exact clock reading at the given offset from a fixed start time.
func clock(since time.Duration) Moment {
	t := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC).Add(since)
	return Moment{Early: t, Now: t, Late: t}
}

func request(id string) backends.Request {
	return backends.Request{Key: "k", Owner: backends.NewOwner(), Holder: "host", TTL: time.Minute, Slots: 1, RunID: id}
}

func take(t *testing.T, d *Document, r backends.Request, at Moment) *Slot {
	t.Helper()
	l, err := d.Acquire(r, backends.DefaultKeep, at)
	testutil.Check(t, err)
	return l
}

// If a document is lost and recreated, its run states must have higher revisions than those
// archived from the lost document.
func TestRevFollowsTheClock(t *testing.T) {
	old, _ := Decode("k", nil)
	for i := range 100 {
		old.countAttempts("id", 1, time.Time{}, clock(time.Duration(i)))
		old.Encode(clock(0))
	}
	d, _ := Decode("k", nil)
	d.countAttempts("id", 1, time.Time{}, clock(time.Second))
	if d.Runs["id"].Rev <= old.Runs["id"].Rev {
		t.Error("the new run state's revision is not higher than the archived one's")
	}
}

func TestClockUncertaintyDelaysExpiry(t *testing.T) {
	d, _ := Decode("k", nil)
	at := func(since time.Duration) Moment {
		m := clock(since)
		m.Early, m.Late = m.Early.Add(-time.Second), m.Late.Add(time.Second)
		return m
	}
	take(t, d, request(""), at(0))
	for since, free := range map[time.Duration]bool{61 * time.Second: false, 62*time.Second - 1: false, 62 * time.Second: true} {
		err := d.refusal(request(""), at(since))
		if (err == nil) != free {
			t.Errorf("after %v: %v", since, err)
		}
		var held *backends.HeldError
		if errors.As(err, &held) && held.Left > time.Minute {
			t.Errorf("the refusal has %v left, want at most a minute", held.Left)
		}
	}
}

func TestDeadHolderIsTakenOverImmediately(t *testing.T) {
	d, _ := Decode("k", nil)
	take(t, d, request(""), clock(0)).Proof = "its process"
	at := clock(time.Second)
	at.Died = func(proof string) bool { return proof == "another" }
	if d.refusal(request(""), at) == nil {
		t.Error("a live holder was treated as dead")
	}
	at.Died = func(proof string) bool { return proof == "its process" }
	if next := take(t, d, request(""), at); !next.Takeover || ParseRecord(d.Log.Recent[0]).EndedAt != at.Now {
		t.Errorf("%+v after %v", next, d.Log.Recent)
	}
}
