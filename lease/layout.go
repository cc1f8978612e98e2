package lease

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/layout0"
)

// The first release cannot see today's documents, nor they its data. This file keeps a run from starting beside one of
// its jobs, and migrate.go brings its data over.

// migratedName is the document which says that the store's own old data has been merged.
const migratedName = "m/layout"

// layoutNote is a part of a key's document. Release 388f6f7 drops it, which costs the next run another look.
type layoutNote struct {
	// Checked says that the key has no old data left to merge. So a key in use needs no further request.
	Checked bool `json:"checked,omitempty"`

	// Early is when a run succeeded that the first release had named after a tick still to come.
	Early time.Time `json:"early,omitzero"`

	unknown unknown
}

// layoutState is what this process knows about old data in its store.
type layoutState struct {
	absent   atomic.Bool // there is none to look for
	upgraded atomic.Bool // upgrade has nothing more to do

	mu   sync.Mutex
	next time.Time                      // when upgrade looks again
	busy map[string]*backends.HeldError // the keys that it had to leave to old jobs
}

// admit says why old data keeps r from a lease, and notes in d if there is none. A key that 388f6f7 has run beside old
// data only gets a warning, since a refusal would stop a job that has been working.
func (b *backend) admit(ctx context.Context, d *document, r backends.Request) (warning string, err error) {
	if err := d.Layout.doneEarly(r); err != nil {
		return "", err
	}
	if d.Layout.Checked {
		return "", nil
	}

	source := layout0.Of(b.store, b.timeout)
	if source == nil {
		return "", nil
	}
	if _, embedded := source.(layout0.Embedded); embedded {
		return "", b.layout.heldByOldJob(d.Key)
	}

	err = b.checkLayout(ctx, d.Key)
	if errors.Is(err, layout0.ErrUnmigrated) && d.Token > 0 {
		return b.Name() + ": " + err.Error(), nil
	}
	d.Layout.Checked = err == nil
	return "", err
}

// doneEarly refuses a tick that has succeeded under another name. The first release named a run after the nearest
// tick, and today it is named after the last one.
func (n layoutNote) doneEarly(r backends.Request) error {
	if n.Early.IsZero() || r.Schedule == "" || r.Rerun {
		return nil
	}

	tick, err := time.Parse(time.RFC3339, r.RunID)
	if err != nil || tick.After(n.Early) {
		return nil
	}
	return &backends.DoneError{Key: r.Key, RunID: r.RunID, At: n.Early}
}

func (s *layoutState) heldByOldJob(key string) error {
	s.mu.Lock()
	defer s.mu.Unlock()

	if held := s.busy[key]; held != nil {
		return new(*held)
	}
	return nil
}

// requireMigrated is admit for the operators' commands, which would find a key free that an old job holds.
func (b *backend) requireMigrated(ctx context.Context, d *document) error {
	hadLease := func(r backends.Record) bool { return r.Token > 0 } // a store for records grants none itself
	if d.Layout.Checked || d.Token > 0 || d.Log.newest(hadLease) != nil {
		return nil
	}
	return b.checkLayout(ctx, "")
}

// operate is change for such a command.
func (b *backend) operate(ctx context.Context, key string, decide decision) error {
	err := b.change(ctx, key, "", false, func(d *document, at moment) error {
		if err := b.requireMigrated(ctx, d); err != nil {
			return err
		}
		return decide(d, at)
	})
	if err != nil || b.layout.heldByOldJob(key) == nil {
		return err
	}

	b.layout.expire() // an old job has to learn of an unlock now
	return b.upgrade(ctx)
}

// expire makes the next upgrade look again.
func (s *layoutState) expire() {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.next = time.Time{}
}

// checkLayout returns layout0.ErrUnmigrated if lockrun migrate is due. key is about to be granted, unless it is "".
func (b *backend) checkLayout(ctx context.Context, key string) error {
	source := layout0.Of(b.store, b.timeout)
	switch source.(type) {
	case nil, layout0.Embedded, layout0.Staged:
		return nil
	}
	if b.layout.absent.Load() {
		return nil
	}

	found, err := source.Found(ctx)
	if err != nil {
		return err
	}
	if !found {
		b.layout.absent.Store(true)
		return nil
	}

	err = b.requireNote(ctx, migratedName)
	fencer, byKey := source.(layout0.KeyFencer)
	if err != nil || !byKey || key == "" {
		return err
	}

	old, err := fencer.FenceKey(ctx, key)
	if err != nil || !old.Used() {
		return err
	}
	return b.requireNote(ctx, mergedName("", old))
}

// requireNote returns layout0.ErrUnmigrated unless a migration has left this document.
func (b *backend) requireNote(ctx context.Context, name string) error {
	items, _, err := b.store.Load(ctx, name)
	if err == nil && items[0].Version == "" {
		return layout0.ErrUnmigrated
	}
	return err
}

// layoutChecks has a finding if lockrun migrate is due. Any other fault is for the store's own checks to report.
func (b *backend) layoutChecks(ctx context.Context) []backends.Check {
	err := b.checkLayout(ctx, "")
	if !errors.Is(err, backends.ErrVersion) {
		return nil
	}
	return []backends.Check{backends.Checked(b.store, "layout", "", err)}
}

// Upgrade migrates a SQLite file of the first release, however long that takes. It does nothing for other stores. It
// is optional: each operation does the same within its own deadline, and reports what goes wrong.
func Upgrade(ctx context.Context, backend backends.Backend) {
	b, ok := unwrap(backend)
	if !ok {
		return
	}

	source := layout0.Of(b.store, 200*time.Millisecond) // a locked file should not cost the timeout twice
	if _, embedded := source.(layout0.Embedded); !embedded {
		return
	}
	if found, _ := source.Found(ctx); found {
		_ = b.upgrade(ctx)
	}
}

// upgrade migrates an embedded store. While old jobs hold keys there, or it may only read, it looks again each second.
func (b *backend) upgrade(ctx context.Context) error {
	if b.layout.upgraded.Load() {
		return nil
	}
	source := layout0.Of(b.store, b.timeout)
	embedded, ok := source.(layout0.Embedded)
	if !ok {
		b.layout.upgraded.Store(true)
		return nil
	}

	found, err := source.Found(ctx)
	if err != nil {
		return err
	}

	b.layout.mu.Lock()
	defer b.layout.mu.Unlock()

	m := migration{into: b, source: source}
	if found {
		if time.Now().Before(b.layout.next) {
			return nil
		}
		if err := m.run(ctx); err != nil {
			return unfinished(err)
		}
	}

	b.layout.busy, b.layout.next = m.busy, time.Now().Add(time.Second)
	b.layout.upgraded.Store(!found || len(m.busy) == 0 && !embedded.Preview())
	return nil
}

// unfinished makes a version error of any other, since an old job may have the key.
func unfinished(err error) error {
	cause := "the data of lockrun " + layout0.Release + " is not migrated yet: " + err.Error()
	return &backends.Error{Err: backends.InWords(cause, backends.ErrVersion), Remedy: "then run lockrun migrate", Permanent: true}
}

func (b *backend) self() *backend { return b }

func unwrap(made backends.Backend) (*backend, bool) {
	ours, ok := made.(interface{ self() *backend })
	if !ok {
		return nil, false
	}
	return ours.self(), true
}
