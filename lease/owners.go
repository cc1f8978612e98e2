package lease

import (
	"sync"
	"sync/atomic"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/lease/internal/storage"
)

// ownership tracks a lease that this process holds, or may hold because it has sent the write that
// acquires the lease.
type ownership struct {
	unanswered atomic.Bool  // a write got no response and may still be applied
	creating   atomic.Bool  // a write to create the key's document is unconfirmed; see state.CreationTooSlow
	token      atomic.Int64 // the token of the owner's newest lease
}

// owners tracks the runs in this process that hold, or may hold, a lease.
type owners struct {
	store *storage.Client

	mu   sync.Mutex
	byID map[string]*ownership
}

func newOwners(store *storage.Client) *owners {
	return &owners{store: store, byID: map[string]*ownership{}}
}

func (o *owners) has(owner string) bool { return o.get(owner) != nil }

// ifNone calls f if there are no owners. It holds the mutex so that none can be added while f runs.
func (o *owners) ifNone(f func()) {
	o.mu.Lock()
	defer o.mu.Unlock()

	if len(o.byID) == 0 {
		f()
	}
}

// add returns the entry for owner, creating it if necessary.
func (o *owners) add(owner string) *ownership {
	o.mu.Lock()
	defer o.mu.Unlock()

	if o.byID[owner] == nil {
		o.byID[owner] = &ownership{}
	}
	return o.byID[owner]
}

// get returns the entry for owner, or nil.
func (o *owners) get(owner string) *ownership {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.byID[owner]
}

// remove frees the local state of a run that no longer holds a lease.
func (o *owners) remove(key, owner string) {
	o.mu.Lock()
	delete(o.byID, owner)
	o.mu.Unlock()

	o.store.Evict(key)
	if o.store.Can.Witness != nil {
		o.store.Can.Witness.Leave(owner)
	}
}

// attend registers this process with the store, so that the store can detect its death and other
// runs need not wait for the lease to expire. Call it before writing the lease, and save the
// returned identifier in Slot.Proof. The result is "" if detection is unsupported or disabled, in
// which case the lease lasts until it is released or expires.
func (o *owners) attend(r backends.Request) string {
	if o.store.Can.Witness == nil || r.Attachable {
		return ""
	}

	proof := o.store.Can.Witness.Attend(r.Owner)
	if r.LockDelay > 0 {
		// --lock-delay must keep the key locked for some time after a crash, but the store can
		// detect only that the holder has died, not when. Disable the detection, so that a dead
		// holder's lease lasts until it expires.
		return ""
	}
	return proof
}
