package lock

import (
	"context"
	"slices"
	"sync/atomic"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/holder"
	"github.com/lockrun/lockrun/internal/client/run"
	"github.com/lockrun/lockrun/internal/full"
)

// scope is what a function's context knows about its run. It is a run.Enclosure for the runs that the function starts.
type scope struct {
	id, key, holder string

	store string    // its name
	held  []heldKey // the run's own key, and the further ones

	outer *scope // of the run whose function has started this one; nil if there is none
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

	grants := append([]backends.Grant{r.Lease.Grant}, r.Lease.Further()...)
	for i, key := range r.Spec.Keys() {
		s.held = append(s.held, heldKey{Key: key, token: grants[i].Token, slot: grants[i].Slot})
	}
	return s
}

// scopeOf returns nil outside a run.
func scopeOf(ctx context.Context) *scope {
	s, _ := ctx.Value(scopeKey{}).(*scope)
	return s
}

// find returns the zero value for a key that the run does not hold.
func (s *scope) find(key string) heldKey {
	if i := slices.IndexFunc(s.held, func(h heldKey) bool { return h.Name == key }); i >= 0 {
		return s.held[i]
	}
	return heldKey{}
}

// Token returns the fencing token of the run that ctx belongs to, or 0 outside a run. Each later grant of a key has a greater one.
func Token(ctx context.Context) int64 {
	if s := scopeOf(ctx); s != nil {
		return s.find(s.key).token
	}
	return 0
}

// Held returns the fencing token and the slot that the run of ctx has for one of its keys: its own, or one of [With] and
// [WithSlot]. For any other key, the token is 0.
func Held(ctx context.Context, key string) (token int64, slot int) {
	if s := scopeOf(ctx); s != nil {
		return s.find(key).token, s.find(key).slot
	}
	return 0, 0
}

// RunIDOf returns the run id of the run that ctx belongs to, or "" if it has none. With [Schedule], that is the time of its
// tick in RFC 3339, like "2026-12-24T01:00:00Z".
func RunIDOf(ctx context.Context) string {
	if s := scopeOf(ctx); s != nil {
		return s.id
	}
	return ""
}

// runningIn returns this scope and those around it, as far as their functions still run under a lease of the store.
func (s *scope) runningIn(store full.Backend) (running []*scope) {
	for ; s != nil; s = s.outer {
		if s.store == store.Name() && !s.ended.Load() {
			running = append(running, s)
		}
	}
	return running
}

// Runs is a part of run.Enclosure.
func (s *scope) Runs(_ context.Context, store full.Backend) (runs *backends.EnclosingRun) {
	for _, outer := range s.runningIn(store) {
		for _, key := range outer.held {
			runs = &backends.EnclosingRun{Key: key.Name, Holder: outer.holder, Next: runs}
		}
	}
	return runs
}

// Blocks is a part of run.Enclosure.
func (s *scope) Blocks(_ context.Context, store full.Backend, wanted holder.Key) bool {
	taken, limit := 0, wanted.Slots
	for _, outer := range s.runningIn(store) {
		if held := outer.find(wanted.Name); held.token != 0 {
			taken, limit = taken+1, min(limit, held.Slots)
		}
	}

	return taken >= limit
}
