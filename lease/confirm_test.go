package lease

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/memory"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/storekit/replication"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
	. "github.com/lockrun/lockrun/lease/internal/leasetest"
	"github.com/lockrun/lockrun/lease/internal/storage"
)

var errNoReplica = errors.New("no replica has acknowledged the write")

// primary shows every write immediately, but acknowledges none while it is stalled.
type primary struct {
	backends.Store
	notesReads bool // the store asks for rewrites, as PostgreSQL does

	stalled          bool
	replicated       backends.Item // the key's document on the replica
	afterLoad        func()        // called once, if set
	requests, writes int
}

func (p *primary) note(ctx context.Context) {
	p.requests++
	if p.notesReads {
		replication.NoteRead(ctx, func(context.Context) bool { return true })
	}
}

func (p *primary) Load(ctx context.Context, names ...string) ([]backends.Item, time.Time, error) {
	p.note(ctx)
	if do := p.afterLoad; do != nil {
		p.afterLoad = nil
		defer do()
	}
	return p.Store.Load(ctx, names...)
}

func (p *primary) Swap(ctx context.Context, name, version string, data []byte) (backends.Item, time.Time, error) {
	p.note(ctx)
	p.writes++

	item, now, err := p.Store.Swap(ctx, name, version, data)
	switch {
	case err == nil && p.stalled:
		return backends.Item{}, now, errNoReplica
	case err == nil && name == storage.KeyName("k"):
		p.replicated = item
	}
	return item, now, err
}

// failOver discards the writes that the replica has not received, and ends the stall.
func (p *primary) failOver(t *testing.T) {
	name := storage.KeyName("k")
	testutil.Check(t, p.Store.Delete(t.Context(), name))

	_, _, err := p.Store.Swap(t.Context(), name, "", p.replicated.Data)
	testutil.Check(t, err)
	p.stalled = false
}

// resultWriters prepare a run of the run id, and return the operation that stores its result.
var resultWriters = map[string]func(t *testing.T, b *backend, id string, end backends.End) func() error{
	"report": func(t *testing.T, b *backend, id string, end backends.End) func() error {
		l := Acquired(t, b.Public(), Request(id)).(core.Lease)
		return func() error { _, err := l.Report(t.Context(), end, 0); return err }
	},
	"release": func(t *testing.T, b *backend, id string, end backends.End) func() error {
		l := Acquired(t, b.Public(), Request(id))
		return func() error { return l.Release(t.Context(), end) }
	},
	"done": func(t *testing.T, b *backend, id string, _ backends.End) func() error {
		Ran(t, b.Public(), Request(id), backends.End{Outcome: backends.Failed})
		mark := backends.Record{Key: "k", RunID: id, Outcome: backends.Succeeded, Owner: backends.NewOwner()}
		return func() error { return b.MarkDone(t.Context(), mark) }
	},
	"done by several processes": func(t *testing.T, b *backend, id string, _ backends.End) func() error {
		Ran(t, b.Public(), Request(id), backends.End{Outcome: backends.Failed})
		return func() error {
			err := b.MarkDone(t.Context(), backends.Record{Key: "k", RunID: id, Outcome: backends.Succeeded, Owner: backends.NewOwner()})
			if errors.As(err, new(*backends.DoneError)) {
				return nil
			}
			return err
		}
	},
}

func TestSuccessThatWasOnlyReadIsRewritten(t *testing.T) {
	recoveries := map[string]func(*testing.T, *primary){
		"the replica returns":       func(_ *testing.T, p *primary) { p.stalled = false },
		"a failover":                func(t *testing.T, p *primary) { p.failOver(t) },
		"a failover after the read": func(t *testing.T, p *primary) { p.afterLoad = func() { p.failOver(t) } },
	}

	for operation, prepare := range resultWriters {
		for recovery, endStall := range recoveries {
			t.Run(operation+", "+recovery, func(t *testing.T) {
				p := &primary{Store: memory.New(nil), notesReads: true}
				b := newBackend(p, backends.Options{})
				store := prepare(t, b, "1", Success)

				p.stalled = true
				for try := range 3 {
					if err := store(); !errors.Is(err, errNoReplica) {
						t.Fatalf("try %d during the stall: got %v, want %v", try+1, err, errNoReplica)
					}
				}

				endStall(t, p)
				testutil.Check(t, store())

				p.failOver(t)
				if _, err := b.Public().Acquire(t.Context(), Request("1")); DescribeError(err) != "done" {
					t.Errorf("the replica lacks the success: a later run got %v", err)
				}
				runs, err := b.History(t.Context(), backends.Query{Key: "k", Outcomes: []backends.Outcome{backends.Succeeded}})
				if err != nil || len(runs) != 1 {
					t.Errorf("the history has %d successes, want 1 (%v)", len(runs), err)
				}
			})
		}
	}
}

func TestOtherResultsAreBelieved(t *testing.T) {
	for name, c := range map[string]struct {
		notesReads bool
		id         string
		outcome    backends.Outcome
	}{
		"a failure":                          {true, "1", backends.Failed},
		"a success without a run id":         {true, "", backends.Succeeded},
		"a store that shows no early writes": {false, "1", backends.Succeeded},
	} {
		for _, operation := range []string{"report", "release"} {
			p := &primary{Store: memory.New(nil), notesReads: c.notesReads}
			store := resultWriters[operation](t, newBackend(p, backends.Options{}), c.id, backends.End{Outcome: c.outcome})

			p.stalled, p.writes = true, 0
			if first, second := store(), store(); !errors.Is(first, errNoReplica) || second != nil || p.writes != 1 {
				t.Errorf("%s of %s: got %v, then %v, with %d writes", operation, name, first, second, p.writes)
			}
		}
	}
}

func TestAcknowledgedSuccessNeedsNoRewrite(t *testing.T) {
	for operation, want := range map[string]int{"report": 1, "release": 1, "done": 2} {
		p := &primary{Store: memory.New(nil), notesReads: true}
		store := resultWriters[operation](t, newBackend(p, backends.Options{}), "1", Success)

		p.requests, p.writes = 0, 0
		if err := store(); err != nil || p.writes != 1 || p.requests != want {
			t.Errorf("%s took %d requests and %d writes, want %d and 1 (%v)", operation, p.requests, p.writes, want, err)
		}
	}
}

func TestConfirmedMarkIsStillReportedAsDone(t *testing.T) {
	b := newBackend(&primary{Store: memory.New(nil), notesReads: true}, backends.Options{})
	Ran(t, b.Public(), Request("1"), Success)

	err := b.MarkDone(t.Context(), backends.Record{Key: "k", RunID: "1", Outcome: backends.Succeeded, Owner: backends.NewOwner()})
	if DescribeError(err) != "done" {
		t.Errorf("got %v, want a DoneError", err)
	}
}
