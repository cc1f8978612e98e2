package holder

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/cause"
	"github.com/lockrun/lockrun/internal/full"
)

// MaxKeys is how many further keys a run may name.
const MaxKeys = 16

// Key is a further key that a run holds beside its own.
type Key struct {
	Name  string
	Slots int // how many runs may hold it at once
}

// CheckKeys returns a *backends.UsageError if a run with the key own cannot hold these further keys.
func CheckKeys(own string, additional []Key) error {
	if len(additional) > MaxKeys {
		return &backends.UsageError{What: fmt.Sprintf("%d further keys", len(additional)), Why: fmt.Sprintf("a run may name up to %d", MaxKeys),
			Remedy: "let one key stand for several resources"}
	}

	for i, key := range additional {
		if err := backends.CheckKey(key.Name); err != nil {
			return err
		}

		invalid := &backends.UsageError{What: fmt.Sprintf("the further key %q", key.Name)}
		switch {
		case strings.Contains(key.Name, "\n"):
			invalid.Why, invalid.Remedy = "it has a line break", "use a key of one line"
		case key.Name == own:
			invalid.Why, invalid.Remedy = "it is the run's own key", "leave it out"
		case slices.ContainsFunc(additional[:i], func(earlier Key) bool { return earlier.Name == key.Name }):
			invalid.Why, invalid.Remedy = "it is named twice", "name it once"
		case key.Slots < 1:
			invalid.Why, invalid.Remedy = fmt.Sprintf("nothing can run in %d slots", key.Slots), "use at least 1"
		default:
			continue
		}
		return invalid
	}

	return nil
}

// Names returns the names of the keys.
func Names(keys []Key) (names []string) {
	for _, key := range keys {
		names = append(names, key.Name)
	}
	return names
}

// AdditionalOwner returns the owner of the lease that a run has on a further key. A backend tells the requests of a process
// apart by their owners, so each key needs its own. Whoever knows the run's owner can find them all.
func AdditionalOwner(owner, key string) string {
	return fmt.Sprintf("%.16x", sha256.Sum256([]byte(owner+"\n"+key)))
}

// additionalKey is a store as the part of a run's lease for one further key. It takes the request for the run's own key.
type additionalKey struct {
	full.Backend
	key Key
}

// request turns the request for a run's own key into the one for this key. It drops all that belongs to the job: tick,
// attempts, doubts, minimum hold and description. It is never the last, since a further key records no refusal.
func (f additionalKey) request(r backends.Request) backends.Request {
	return backends.Request{
		Key: f.key.Name, Slots: f.key.Slots, Owner: AdditionalOwner(r.Owner, f.key.Name), Job: r.Key,
		Holder: r.Holder, Host: r.Host, PID: r.PID,
		TTL: r.TTL, LockDelay: r.LockDelay, Provisional: r.Provisional,
		Loose: r.Loose, Minded: r.Minded, Stoppable: r.Stoppable,
		Waited: r.Waited, Ticket: r.Ticket, Enclosing: r.Enclosing,
	}
}

// fullRequest is request for a full.Request.
func (f additionalKey) fullRequest(r full.Request) full.Request {
	r.Request = f.request(r.Request)
	r.OnCrash = nil // a crash on this key is that of another job
	return r
}

// refusalFor adapts a refusal to the run. One with a tick or run id outwaits a dead waiter, at whichever key.
func refusalFor(r full.Request, err error) error {
	if refusal, held := errors.AsType[*backends.HeldError](err); held && r.RunID != "" {
		refusal.Transient = refusal.Transient || cause.Of(refusal).Kind == cause.Waiter
	}
	return err
}

func (f additionalKey) Acquire(ctx context.Context, r full.Request) (backends.Lease, error) {
	lease, err := f.Backend.Acquire(ctx, f.fullRequest(r))
	if err != nil {
		return nil, refusalFor(r, err)
	}
	return additionalLease{full.LeaseOf(lease)}, nil
}

func (f additionalKey) Probe(ctx context.Context, r full.Request) error {
	return refusalFor(r, f.Backend.Probe(ctx, f.fullRequest(r)))
}

func (f additionalKey) Enqueue(ctx context.Context, r backends.Request) (int64, error) {
	return f.Backend.Enqueue(ctx, f.request(r))
}

func (f additionalKey) Wait(ctx context.Context, r full.Request) error {
	return f.Backend.Wait(ctx, f.fullRequest(r))
}

func (f additionalKey) Abandon(ctx context.Context, r backends.Request) error {
	return f.Backend.Abandon(ctx, f.request(r))
}

func (f additionalKey) LastSeen(r backends.Request) *backends.HeldError {
	return f.Backend.LastSeen(f.request(r))
}

// additionalLease is the lease of a further key.
type additionalLease struct{ full.Lease }

// Renew says which key is lost.
func (l additionalLease) Renew(ctx context.Context, ttl time.Duration) error {
	return nameLoss(l.Request().Key, l.Lease.Renew(ctx, ttl))
}

// LostKeyError is backends.ErrLost for a further key.
type LostKeyError struct {
	Key string
	Err error
}

func (e *LostKeyError) Error() string { return fmt.Sprintf("%v (that of %q)", e.Err, e.Key) }
func (e *LostKeyError) Unwrap() error { return e.Err }

// nameLoss adds a further key's name to ErrLost.
func nameLoss(key string, err error) error {
	if errors.Is(err, backends.ErrLost) {
		return &LostKeyError{Key: key, Err: err}
	}
	return err
}

// Release cannot tell a lost lease from one that an earlier try has released, because neither leaves a record. So it
// reports no loss. leases.Release finds one by a renewal before.
func (l additionalLease) Release(ctx context.Context, end backends.End) error {
	end.Output, end.At = "", nil

	if err := l.Lease.Release(ctx, end); !errors.Is(err, backends.ErrLost) {
		return err
	}
	return nil
}

// Report says which key an operator has broken. Its receipt is empty, since it cannot tell a lease that was gone from one
// that an earlier try has released. So leases.Report renews it first, which shows a loss.
func (l additionalLease) Report(ctx context.Context, end backends.End, ago time.Duration) (full.Receipt, error) {
	end.Output, end.At = "", nil

	_, err := l.Lease.Report(ctx, end, ago)
	return full.Receipt{}, nameLoss(l.Request().Key, err)
}

// Further returns the grants of the further keys, in the order of Options.With.
func (l *Lease) Additional() (grants []backends.Grant) {
	held, ok := l.granted.(*leases)
	if !ok || len(l.options.With) == 0 {
		return nil
	}

	for _, part := range held.all[1:] {
		grants = append(grants, part.Grant())
	}
	return grants
}
