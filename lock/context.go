package lock

import (
	"context"
	"slices"
	"sync/atomic"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/holder"
	"github.com/lockrun/lockrun/internal/client/run"
	"github.com/lockrun/lockrun/internal/core"
)

// scope describes one call of Client.Run, and is stored in the context passed to the user's
// function. It implements run.Enclosure, so that nested calls of Run can find out which keys are
// already held.
type scope struct {
	id, key, holder string

	store string    // name of the store
	held  []heldKey // the main key, followed by any additional keys

	outer *scope // scope of the enclosing call of Run, or nil
	ended atomic.Bool
}

type heldKey struct {
	holder.Key
	token int64
	slot  int
}

type scopeKey struct{}

func newScope(ctx context.Context, r *run.Run) *scope {
	s := &scope{id: r.Request.RunID, key: r.Spec.Key, holder: r.Spec.Holder, store: r.Store.Name(), outer: scopeOf(ctx)}

	grants := append([]backends.Grant{r.Lease.Grant}, r.Lease.Additional()...)
	for i, key := range r.Spec.Keys() {
		s.held = append(s.held, heldKey{Key: key, token: grants[i].Token, slot: grants[i].Slot})
	}
	return s
}

// scopeOf returns the scope stored in ctx, or nil if ctx does not come from Client.Run.
func scopeOf(ctx context.Context) *scope {
	s, _ := ctx.Value(scopeKey{}).(*scope)
	return s
}

// find returns the fencing token and other details of a key that this run holds. It returns the
// zero value if the run does not hold key.
func (s *scope) find(key string) heldKey {
	if i := slices.IndexFunc(s.held, func(h heldKey) bool { return h.Name == key }); i >= 0 {
		return s.held[i]
	}
	return heldKey{}
}

// Token returns the fencing token of the run that ctx belongs to, or 0 if ctx does not come from
// [Client.Run]. The token increases each time the key is acquired.
func Token(ctx context.Context) int64 {
	if s := scopeOf(ctx); s != nil {
		return s.find(s.key).token
	}
	return 0
}

// Held returns the fencing token and slot number of the current run's lease on key. The key can be
// the main key passed to [Client.Run], or an additional key from [With] or [WithSlot]. The token is
// 0 for any other key, or if ctx does not come from Run.
func Held(ctx context.Context, key string) (token int64, slot int) {
	if s := scopeOf(ctx); s != nil {
		return s.find(key).token, s.find(key).slot
	}
	return 0, 0
}

// RunIDOf returns the run id (see [RunID]) of the run that ctx belongs to, or "" if it has none.
// With [Schedule], the run id is the scheduled time in RFC 3339 format, such as
// "2026-12-24T01:00:00Z".
func RunIDOf(ctx context.Context) string {
	if s := scopeOf(ctx); s != nil {
		return s.id
	}
	return ""
}

// runningIn walks from s through its enclosing scopes, and returns the scopes that use store and
// whose function has not yet returned.
func (s *scope) runningIn(store core.Backend) (running []*scope) {
	for ; s != nil; s = s.outer {
		if s.store == store.Name() && !s.ended.Load() {
			running = append(running, s)
		}
	}
	return running
}

// Runs implements run.Enclosure. It lists the keys that enclosing runs hold in store.
func (s *scope) Runs(_ context.Context, store core.Backend) (runs *backends.EnclosingRun) {
	for _, outer := range s.runningIn(store) {
		for _, key := range outer.held {
			runs = &backends.EnclosingRun{Key: key.Name, Holder: outer.holder, Next: runs}
		}
	}
	return runs
}

// Blocks implements run.Enclosure. It reports whether enclosing runs hold every slot of the wanted
// key, in which case waiting for the key would deadlock.
func (s *scope) Blocks(_ context.Context, store core.Backend, wanted holder.Key) bool {
	taken, limit := 0, wanted.Slots
	for _, outer := range s.runningIn(store) {
		if held := outer.find(wanted.Name); held.token != 0 {
			taken, limit = taken+1, min(limit, held.Slots)
		}
	}

	return taken >= limit
}
