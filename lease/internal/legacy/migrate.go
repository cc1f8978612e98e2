package legacy

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/layout0"
	"github.com/lockrun/lockrun/lease/internal/storage"
)

// Options mirrors lease.MigrateOptions.
type Options struct {
	From      *storage.Client // the source of the old data; nil means the target store
	MarksOnly bool
	DryRun    bool
	Progress  func(Counts)
}

// Counts summarises a migration. It has the same fields as lease.Migrated, where they are
// documented.
type Counts struct {
	Found   bool
	Total   int
	Earlier int

	Keys, Records, RunIDs int

	Ahead []backends.DoneError
}

// Migrate implements lease.Migrate.
func (g *Gate) Migrate(ctx context.Context, o Options) (Counts, error) {
	from, origin, op := g.store, "", "migrate"
	if o.From != nil {
		from = o.From
		origin = fmt.Sprint(from.Name(), " ", o.MarksOnly)
		op = "merge the data of " + from.Name()
	}

	m := migration{Options: o, into: g.store, source: layout0.Of(from.Raw, from.Timeouts.Request), origin: origin}
	if m.source == nil {
		return Counts{}, nil
	}

	err := m.run(ctx)
	if err == nil && len(m.busy) > 0 {
		err = m.busy[slices.Min(slices.Collect(maps.Keys(m.busy)))]
	}
	return m.count, g.store.Explain(op, err)
}

// migration holds the state of one pass over the keys written by version 0.1.0.
type migration struct {
	Options
	into   *storage.Client
	source layout0.Source
	origin string // identifies the source if it is a different store; otherwise empty

	target backends.Store
	count  Counts
	busy   map[string]*backends.HeldError
}

func (m *migration) run(ctx context.Context) error {
	found, err := m.source.Found(ctx)
	if err != nil {
		return err
	}
	// List the keys before blocking the 0.1.0 hosts, so that a user without read permission fails
	// without disrupting them.
	keys, err := m.source.Keys(ctx)
	if err != nil || (!found && len(keys) == 0) {
		return err
	}

	m.count.Found, m.target = true, timedStore{Store: m.into.Raw, timeout: m.into.Timeouts.Request}
	if !m.DryRun {
		keys, err = m.fence(ctx)
		if err != nil {
			return err
		}
	}

	// Shuffle the keys, so that migrations running concurrently work on different keys instead of
	// duplicating each other's work.
	rand.Shuffle(len(keys), func(i, j int) { keys[i], keys[j] = keys[j], keys[i] })
	m.count.Total, m.busy = len(keys), map[string]*backends.HeldError{}
	for _, k := range keys {
		if err := m.migrateKey(ctx, k); err != nil {
			return err
		}
		m.report()
	}

	if m.DryRun || m.origin != "" || len(m.busy) > 0 {
		return nil
	}
	return m.finish(ctx)
}

// fence locks lockrun 0.1.0 out of the source store, and then returns the keys to migrate. It first
// checks that the target store is writable.
func (m *migration) fence(ctx context.Context) ([]layout0.Key, error) {
	if staged, ok := m.source.(layout0.Staged); ok && m.origin == "" {
		stage, err := staged.Stage(ctx)
		if err != nil {
			return nil, err
		}
		m.target = timedStore{Store: stage, timeout: m.into.Timeouts.Request}
	}

	// Write a marker to check that the target is writable. Skip this for an embedded (SQLite)
	// store, whose table does not exist until Fence is called below.
	if !m.embedded() {
		if err := m.note(ctx, string(storage.Migrations)+"begun"); err != nil {
			return nil, err
		}
	}

	if err := m.source.Fence(ctx); err != nil {
		return nil, err
	}
	return m.source.Keys(ctx)
}

func (m *migration) embedded() bool {
	_, is := m.source.(layout0.Embedded)
	return is && m.origin == ""
}

func (m *migration) finish(ctx context.Context) error {
	if err := m.note(ctx, migratedName); err != nil {
		return err
	}
	if last, ok := m.source.(layout0.Finisher); ok {
		return last.Finish(ctx)
	}
	return nil
}

// migrateKey migrates one key, unless a version 0.1.0 job still holds it. In an embedded (SQLite)
// store, held keys are migrated too, because that store must remain usable while such jobs are
// running.
func (m *migration) migrateKey(ctx context.Context, k layout0.Key) error {
	held := k.Held()
	if held != nil {
		m.busy[k.Name] = held
	}
	switch {
	case m.DryRun:
		return m.countKey(ctx, k)
	case held != nil && !m.embedded():
		return nil
	case k.Unfenced:
		return &backends.Error{Err: fmt.Errorf("lockrun %s used key %q during the migration", layout0.Release, k.Name), Remedy: "try again"}
	}

	merge := m.merger(k)
	err := requireNote(ctx, merge.store, mergedName(m.origin, k))
	switch {
	case err == nil && held != nil:
		return merge.state(ctx) // the 0.1.0 job may have renewed its lease
	case err == nil:
		m.count.Earlier++
		return nil
	case !errors.Is(err, layout0.ErrUnmigrated):
		return err
	}

	if err := merge.all(ctx); err != nil {
		return err
	}
	m.count.Keys++
	return m.note(ctx, mergedName(m.origin, k))
}

func (m *migration) countKey(ctx context.Context, k layout0.Key) error {
	err := requireNote(ctx, m.merger(k).store, mergedName(m.origin, k))
	if err == nil {
		m.count.Earlier++
	}
	if !errors.Is(err, layout0.ErrUnmigrated) {
		return err
	}

	m.count.Keys++
	err = m.source.Marks(ctx, k.Name, func(marks []layout0.Mark) error {
		m.count.RunIDs += len(marks)
		return nil
	})
	if err != nil || m.MarksOnly {
		return err
	}

	records, err := m.source.Records(ctx, k.Name)
	m.count.Records += len(withCrashes(records, k, time.Now()))
	return err
}

// mergedName returns the name of the marker document that is written once k has been migrated. The
// name includes a hash of k's state, so the key is migrated again if a host that still runs version
// 0.1.0 changes that state.
//
// A repeated migration skips keys that have a marker. It therefore resumes where it stopped, and
// does not bring back pauses, leases or records that have been removed since the first migration.
func mergedName(origin string, k layout0.Key) string {
	var paused time.Time
	if k.Pause != nil {
		paused = k.Pause.At
	}

	facts := fmt.Appendf(nil, "%q %q %d %d %t", origin, k.Name, k.Token, paused.UnixMicro(), k.Held() != nil)
	hash := fmt.Sprintf("%x", sha256.Sum256(facts))
	return string(storage.Migrations) + hash[:2] + "/" + hash[2:32]
}

func (m *migration) note(ctx context.Context, name string) error {
	return m.create(ctx, name, `{"lockrun":1,"did":"migrated"}`)
}

// create writes a document unless it exists.
func (m *migration) create(ctx context.Context, name, text string) error {
	_, _, err := m.target.Swap(ctx, name, "", []byte(text))
	if errors.Is(err, backends.ErrConflict) {
		return nil
	}
	return err
}

func (m *migration) report() {
	if m.Progress != nil {
		m.Progress(m.count)
	}
}

// timedStore applies a timeout to each request, because a migration has no overall deadline.
type timedStore struct {
	backends.Store
	timeout time.Duration
}

func (s timedStore) Load(ctx context.Context, names ...string) ([]backends.Item, time.Time, error) {
	ctx, cancel := context.WithTimeout(ctx, s.timeout)
	defer cancel()
	return s.Store.Load(ctx, names...)
}

func (s timedStore) Swap(ctx context.Context, name, version string, data []byte) (backends.Item, time.Time, error) {
	ctx, cancel := context.WithTimeout(ctx, s.timeout)
	defer cancel()
	return s.Store.Swap(ctx, name, version, data)
}

func (s timedStore) List(ctx context.Context, prefix string) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, s.timeout)
	defer cancel()
	return s.Store.List(ctx, prefix)
}

func (s timedStore) Delete(ctx context.Context, names ...string) error {
	ctx, cancel := context.WithTimeout(ctx, s.timeout)
	defer cancel()
	return s.Store.Delete(ctx, names...)
}
