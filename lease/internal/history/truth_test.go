package history_test

import (
	"context"
	"errors"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/memory"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
	. "github.com/lockrun/lockrun/lease/internal/leasetest"
	"github.com/lockrun/lockrun/lease/internal/storage"
)

// interrupted is a single-host store (a backends.Witness) that calls afterLoad once, after the next
// read.
type interrupted struct {
	backends.Store
	alive     map[string]bool
	afterLoad func()
}

func (s *interrupted) Load(ctx context.Context, names ...string) ([]backends.Item, time.Time, error) {
	items, now, err := s.Store.Load(ctx, names...)
	if event := s.afterLoad; event != nil {
		s.afterLoad = nil
		event()
	}

	return items, now, err
}

func (s *interrupted) Attend(owner string) string {
	s.alive[owner] = true
	return owner
}

func (s *interrupted) File(string) *os.File { return nil }

func (s *interrupted) Ended(proof string) bool { return !s.alive[proof] }

func (s *interrupted) Leave(owner string) { delete(s.alive, owner) }

func TestReleaseDuringQueryIsNotReportedAsCrash(t *testing.T) {
	s := &interrupted{Store: memory.New(nil), alive: map[string]bool{}}
	b := host(s)
	crashes := backends.Query{Outcomes: []backends.Outcome{backends.Crashed}}

	l := Acquired(t, b, Request(""))
	handOver := func() {
		testutil.Check(t, l.Release(t.Context(), Success))
		l = Acquired(t, b, Request(""))
	}

	s.afterLoad = handOver
	states, err := b.Status(t.Context(), "k")
	if err != nil || states[0].State != backends.Held {
		t.Errorf("the status during a handover is %+v, %v", states, err)
	}

	s.afterLoad = handOver
	WantHistory(t, b, crashes, 0)

	clear(s.alive)
	WantHistory(t, b, crashes, 1)
}

func TestListingsSkipANewerFormat(t *testing.T) {
	s := memory.New(nil)
	b := host(s)
	Ran(t, b, Request(""), Success)

	for name, data := range map[string]string{storage.KeyName("new"): `{"lockrun":2,"key":"new"}`, "k/": "a folder marker"} {
		_, _, err := s.Swap(t.Context(), name, "", []byte(data))
		testutil.Check(t, err)
	}

	states, err := b.Status(t.Context())
	if err != nil || len(states) != 1 {
		t.Errorf("the status is %+v, %v", states, err)
	}
	WantHistory(t, b, backends.Query{}, 1)

	_, err = b.Status(t.Context(), "new")
	if !errors.Is(err, backends.ErrVersion) {
		t.Errorf("Status of the key with a newer format: got %v, want ErrVersion", err)
	}
}

func TestLastSuccessIsListedRegardlessOfAge(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := host(memory.New(nil))
		Ran(t, b, Request(""), Success)
		Ran(t, b, Request(""), Success)

		time.Sleep(1000 * Day)
		WantHistory(t, b, backends.Query{}, 1)
	})
}
