package storeset

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
)

// fallback wraps a fallback store, which jobs use when their main store is unavailable. Jobs with
// different main stores can share one fallback store, so the wrapper translates key names to keep
// those jobs apart; see fallback_keys.go.
//
// The store is deliberately not embedded, because a promoted method would pass on a key without
// translating it.
type fallback struct {
	store core.Backend
	keys  keyMap
	main  *Member
	asked sync.Map // caches the mapped name by owner and key, so that it cannot change during a run
}

// fallbackOf wraps the fallback store b, which unrelated jobs may share. The wrapper shows only the
// keys of jobs whose main store is `main`.
func fallbackOf(main *Member, b core.Backend) core.Backend {
	f := &fallback{store: b, keys: newKeyMap(b, cmp.Or(main.Place, main.Name())), main: main}
	if initer, ok := b.(backends.Initer); ok {
		return fallbackIniter{f, initer}
	}
	return f
}

type fallbackIniter struct {
	*fallback
	backends.Initer
}

// Whole returns a view of a fallback store that includes all of its keys. A fallback store is
// normally wrapped so that it shows only the keys of one main store. If b has no such wrapper,
// Whole returns b.
func Whole(b core.Backend) core.Backend {
	if part, ok := b.(interface{ whole() core.Backend }); ok {
		return part.whole()
	}
	return b
}

func (f *fallback) whole() core.Backend { return f.store }

func (f *fallback) Absence() error                              { return f.store.Absence() }
func (f *fallback) Name() string                                { return f.store.Name() }
func (f *fallback) Close() error                                { return f.store.Close() }
func (f *fallback) CloseIdleConnections()                       { f.store.CloseIdleConnections() }
func (f *fallback) Now(ctx context.Context) (time.Time, error)  { return f.store.Now(ctx) }
func (f *fallback) Scope(ctx context.Context) (string, error)   { return f.store.Scope(ctx) }
func (f *fallback) Doctor(ctx context.Context) []backends.Check { return f.store.Doctor(ctx) }

// Claim and Claims return errors.ErrUnsupported. Callers have no need to reserve key names in the
// shared fallback store, because f does so automatically.
func (f *fallback) Claim(context.Context, string, core.Claim) (core.Claim, error) {
	return core.Claim{}, errors.ErrUnsupported
}

func (f *fallback) Claims(context.Context, ...string) ([]core.Claim, error) {
	return nil, errors.ErrUnsupported
}

// refusedAs makes a refusal show the key name that the user knows. The fallback store may hold the
// key under an internal alias, which would otherwise appear in err.
func refusedAs(key string, err error) error {
	if held, ok := errors.AsType[*backends.HeldError](err); ok {
		held.Key = key
	}
	if done, ok := errors.AsType[*backends.DoneError](err); ok {
		done.Key = key
	}

	return err
}

// with calls `do` with the name that key has in the fallback store, which is either the key itself
// or an alias. It only looks the name up, so a job with another main store can still claim an
// unused name.
func (f *fallback) with(ctx context.Context, key string, do func(name string) error) error {
	name, err := f.keys.name(ctx, key)
	if err != nil {
		return err
	}
	return refusedAs(key, do(name))
}

// repeated prepares a request for a key that the same run (r.Owner) has requested before. It
// replaces r.Key with the key's name in the fallback store, which the first request cached, so the
// store is not contacted. If no name is cached, found is false and r.Key is unchanged.
func (f *fallback) repeated(r backends.Request) (_ backends.Request, found bool) {
	r.Main = f.keys.main

	name, found := f.asked.Load([2]string{r.Owner, r.Key})
	if found {
		r.Key = name.(string)
	}
	return r, found
}

// claimed returns r with r.Key replaced by the key's name in the fallback store. Several main
// stores can share one fallback and use the same key, so the name is reserved for this job's main
// store on first use.
func (f *fallback) claimed(ctx context.Context, r backends.Request) (backends.Request, error) {
	if mapped, found := f.repeated(r); found {
		return mapped, nil
	}

	name, err := f.keys.claim(ctx, r.Key)
	if err != nil {
		return r, err
	}

	f.asked.Store([2]string{r.Owner, r.Key}, name)
	r.Key, r.Main = name, f.keys.main
	return r, nil
}

func (f *fallback) Acquire(ctx context.Context, r core.Request) (_ backends.Lease, err error) {
	key := r.Key
	if r.Request, err = f.claimed(ctx, r.Request); err != nil {
		return nil, err
	}

	l, err := f.store.Acquire(ctx, r)
	return l, refusedAs(key, err)
}

func (f *fallback) Wait(ctx context.Context, r core.Request) (err error) {
	key := r.Key
	if r.Request, err = f.claimed(ctx, r.Request); err != nil {
		return err
	}
	return refusedAs(key, f.store.Wait(ctx, r))
}

func (f *fallback) Enqueue(ctx context.Context, r backends.Request) (int64, error) {
	mapped, err := f.claimed(ctx, r)
	if err != nil {
		return 0, err
	}
	return f.store.Enqueue(ctx, mapped)
}

func (f *fallback) FirstToWarn(ctx context.Context, key, subject, owner string) (first bool, err error) {
	err = f.with(ctx, key, func(name string) (err error) {
		first, err = f.store.FirstToWarn(ctx, name, subject, owner)
		return err
	})
	return first, err
}

func (f *fallback) Abandon(ctx context.Context, r backends.Request) error {
	mapped, _ := f.repeated(r) // without an earlier request there is nothing to abandon, so the name does not matter
	return f.store.Abandon(ctx, mapped)
}

func (f *fallback) LastSeen(r backends.Request) *backends.HeldError {
	mapped, _ := f.repeated(r)
	seen := f.store.LastSeen(mapped)
	if seen == nil {
		return nil
	}

	seen = new(*seen)
	seen.Key = r.Key
	return seen
}

func (f *fallback) Probe(ctx context.Context, r core.Request) error {
	key := r.Key
	if mapped, found := f.repeated(r.Request); found {
		r.Request = mapped
		return refusedAs(key, f.store.Probe(ctx, r))
	}
	if r.OnlyIfSeen { // the run has not requested the key here, and looking up its name would read the store
		return nil
	}

	return f.with(ctx, key, func(name string) error {
		r.Key, r.Main = name, f.keys.main
		return f.store.Probe(ctx, r)
	})
}

func (f *fallback) Attach(ctx context.Context, key string, token int64) (l backends.Lease, err error) {
	err = f.with(ctx, key, func(name string) (err error) {
		l, err = f.store.Attach(ctx, name, token)
		return err
	})
	return l, err
}

func (f *fallback) Record(ctx context.Context, r backends.Record) (err error) {
	r.Key, err = f.keys.claim(ctx, r.Key)
	if err != nil {
		return err
	}
	return f.store.Record(ctx, r)
}

func (f *fallback) RecordAct(ctx context.Context, r backends.Record) error {
	if r.Key == "" {
		return errSharedRules
	}

	return f.with(ctx, r.Key, func(name string) error {
		r.Key = name
		return f.store.RecordAct(ctx, r)
	})
}

func (f *fallback) Break(ctx context.Context, key string, token int64, by string) (broken []backends.State, err error) {
	err = f.with(ctx, key, func(name string) (err error) {
		broken, err = f.store.Break(ctx, name, token, by)
		return err
	})
	return statesAs(key, broken), err
}

func (f *fallback) Unlock(ctx context.Context, key string, token int64, by string) (unlocked core.Unlocked, err error) {
	err = f.with(ctx, key, func(name string) (err error) {
		unlocked, err = f.store.Unlock(ctx, name, token, by)
		return err
	})
	unlocked.Key = key
	return unlocked, err
}

func (f *fallback) Expire(ctx context.Context, key, owner string) error {
	return f.with(ctx, key, func(name string) error { return f.store.Expire(ctx, name, owner) })
}

func (f *fallback) ReportFor(ctx context.Context, key, owner string, end backends.End, ago time.Duration) error {
	return f.with(ctx, key, func(name string) error { return f.store.ReportFor(ctx, name, owner, end, ago) })
}

func (f *fallback) RequestStop(ctx context.Context, key string, token int64, reason string) (asked []backends.State, err error) {
	err = f.with(ctx, key, func(name string) (err error) {
		asked, err = f.store.RequestStop(ctx, name, token, reason)
		return err
	})
	return statesAs(key, asked), err
}

func (f *fallback) Forget(ctx context.Context, key string, progress func(core.Pruned)) error {
	return f.with(ctx, key, func(name string) error { return f.store.Forget(ctx, name, progress) })
}

func (f *fallback) ForgetRun(ctx context.Context, key, runID string) error {
	return f.with(ctx, key, func(name string) error { return f.store.ForgetRun(ctx, name, runID) })
}

func (f *fallback) Retire(ctx context.Context, key, holder string) error {
	return f.with(ctx, key, func(name string) error { return f.store.Retire(ctx, name, holder) })
}

// Prune deletes old data from the fallback store, but only for jobs whose main store is f.main.
// Other jobs may use the same store, even as their only store, and are left alone because they may
// have different retention periods.
func (f *fallback) Prune(ctx context.Context, o core.PruneOptions) (core.Pruned, error) {
	ours := func(e *core.Entry) bool { return usesFallback(e, f.main.Name()) }
	keys, err := f.keys.list(ctx, core.Selection{Prefix: o.Prefix}, ours)
	if err != nil {
		return core.Pruned{}, err
	}

	mapped := o
	mapped.Prefix = stem(o.Prefix)
	mapped.Only = func(name string) bool { return keys[name] != "" && (o.Only == nil || o.Only(keys[name])) }
	if o.Keep != nil {
		mapped.Keep = func(name string) backends.Keep { return o.Keep(keys[name]) }
	}
	if o.OnIdle != nil {
		mapped.OnIdle = func(name string) { o.OnIdle(keys[name]) }
	}

	return f.store.Prune(ctx, mapped)
}
