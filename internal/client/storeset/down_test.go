package storeset_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/storeset"
	"github.com/lockrun/lockrun/internal/core"
)

var errRefused = errors.New("connection refused")

// unreachable returns a member that cannot be opened.
func unreachable(roles storeset.Role) *storeset.Member {
	return storeset.Lazy(roles, func() (core.Backend, error) { return nil, errRefused })
}

func plainRequest() backends.Request {
	return backends.Request{Key: "k", Owner: backends.NewOwner(), TTL: time.Minute, Slots: 1}
}

func TestAStoreThatCannotBeOpened(t *testing.T) {
	up := func(roles storeset.Role) *storeset.Member { return storeset.Opened(roles, inMemory()) }

	for name, c := range map[string]struct {
		members                []*storeset.Member
		runs, fellBack, warned bool
	}{
		"the only backend":    {members: []*storeset.Member{unreachable(storeset.Backend)}},
		"one of two backends": {members: []*storeset.Member{up(storeset.Backend), unreachable(storeset.Backend)}},
		"backend and fallback": {
			members: []*storeset.Member{unreachable(storeset.Backend), unreachable(storeset.Fallback)}},
		"the backend, with a working fallback": {
			members: []*storeset.Member{unreachable(storeset.Backend), up(storeset.Fallback)}, runs: true, fellBack: true},
		"the fallback": {
			members: []*storeset.Member{up(storeset.Backend), unreachable(storeset.Fallback)}, runs: true, warned: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				warned := false
				run := &storeset.Acquisition{Set: storeset.New(c.members...), Request: plainRequest(), OnFallbackDown: func(error) { warned = true }}

				err := run.Take(t.Context())
				if (err == nil) != c.runs || (run.Lease != nil) != c.runs {
					t.Fatalf("got %v and the lease %v", err, run.Lease)
				}

				fellBack := c.runs && run.Outage != nil
				if fellBack != c.fellBack || warned != c.warned {
					t.Errorf("fell back: %v; warned of the fallback: %v", fellBack, warned)
				}
			})
		})
	}
}

// withoutClaims is a fallback store that fails to look up which main store owns a key.
type withoutClaims struct{ core.Backend }

func (withoutClaims) Claims(context.Context, ...string) ([]core.Claim, error) {
	return nil, errRefused
}

// If the key's alias cannot be looked up, Wait must fail, because the unaliased key may belong to
// another main store.
func TestFallbackWaitFailsIfTheAliasLookupFails(t *testing.T) {
	view := fallbackView(t, withoutClaims{inMemory()}, "prod")

	if err := view.Wait(t.Context(), core.Plain(plainRequest())); !errors.Is(err, errRefused) {
		t.Errorf("got %v", err)
	}
}

func TestABulkPauseSparesALocalJobWhileTheMainStoreIsDown(t *testing.T) {
	shared := inMemory()
	local, err := shared.Acquire(t.Context(), core.Plain(plainRequest()))
	if err != nil {
		t.Fatal(err)
	}

	view, err := storeset.New(unreachable(storeset.Backend), storeset.Opened(storeset.Fallback, shared)).One(storeset.Fallback).Open()
	if err != nil {
		t.Fatal(err)
	}
	if err := view.Pause(t.Context(), "k", backends.Pause{Bulk: true}); err != nil {
		t.Fatal(err)
	}

	if err := local.Release(t.Context(), backends.End{Outcome: backends.Succeeded}); err != nil {
		t.Fatal(err)
	}
	if err := succeed(t, shared, "k", ""); err != nil {
		t.Errorf("the local job's next run got %v", err)
	}
}

// Under cron, a warning would send mail after every run, although no data is lost.
func TestShareTicksDoesNotWarnAboutAnUnavailableRecordStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		main := inMemory()
		hourly(t, 1, main)
		time.Sleep(3 * time.Hour)
		hourly(t, 1, main)

		opened := false
		record := storeset.Lazy(storeset.Record, func() (core.Backend, error) {
			opened = true
			return nil, errRefused
		})

		set := storeset.New(storeset.Opened(storeset.Backend, main), record)
		set.LeftOut = func(_ *storeset.Member, why error) { t.Errorf("unexpected warning %q", why) }

		if err := set.ShareTicks(t.Context(), "k"); err != nil || !opened {
			t.Errorf("got %v; the record store was opened: %v", err, opened)
		}
	})
}
