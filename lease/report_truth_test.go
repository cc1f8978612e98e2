package lease

import (
	"context"
	"errors"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/memory"
)

// interrupted is a store of one host, in which something can happen right after a read.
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

func (s *interrupted) File(string) *os.File    { return nil }
func (s *interrupted) Ended(proof string) bool { return !s.alive[proof] }
func (s *interrupted) Leave(owner string)      { delete(s.alive, owner) }

func TestAReleaseDuringAReportIsNoCrash(t *testing.T) {
	s := &interrupted{Store: memory.New(nil), alive: map[string]bool{}}
	b := host(s)
	crashes := backends.Query{Outcomes: []backends.Outcome{backends.Crashed}}

	l := acquired(t, b, request(""))
	handOver := func() {
		must(t, l.Release(t.Context(), success))
		l = acquired(t, b, request(""))
	}

	s.afterLoad = handOver
	states, err := b.Status(t.Context(), "k")
	if err != nil || states[0].State != backends.Held {
		t.Errorf("the status during a handover is %+v, %v", states, err)
	}

	s.afterLoad = handOver
	wantHistory(t, b, crashes, 0)

	clear(s.alive)
	wantHistory(t, b, crashes, 1)
}

func TestListingsSkipANewerFormat(t *testing.T) {
	s := memory.New(nil)
	b := host(s)
	ran(t, b, request(""), success)

	for name, data := range map[string]string{KeyName("new"): `{"lockrun":2,"key":"new"}`, "k/": "a folder marker"} {
		_, _, err := s.Swap(t.Context(), name, "", []byte(data))
		must(t, err)
	}

	states, err := b.Status(t.Context())
	if err != nil || len(states) != 1 {
		t.Errorf("the status is %+v, %v", states, err)
	}
	wantHistory(t, b, backends.Query{}, 1)

	_, err = b.Status(t.Context(), "new")
	if !errors.Is(err, backends.ErrVersion) {
		t.Errorf("the status of the key itself ends with %v", err)
	}
}

func TestTheLastSuccessCountsHoweverOld(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := host(memory.New(nil))
		ran(t, b, request(""), success)
		ran(t, b, request(""), success)

		time.Sleep(1000 * day)
		wantHistory(t, b, backends.Query{}, 1)
	})
}
