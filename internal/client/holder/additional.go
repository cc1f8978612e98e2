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
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/record/refusal"
)

// MaxKeys is the maximum number of additional keys per run.
const MaxKeys = 16

// Key describes an additional key (--with) that a run locks together with its main key.
type Key struct {
	Name  string
	Slots int // how many runs may hold the key concurrently
}

// CheckKeys validates a run's additional keys, and returns a *backends.UsageError if any is
// invalid. own is the run's own key.
func CheckKeys(own string, additional []Key) error {
	if len(additional) > MaxKeys {
		return &backends.UsageError{What: fmt.Sprintf("%d additional keys", len(additional)), Why: fmt.Sprintf("a run can hold up to %d", MaxKeys),
			Remedy: "reduce the number of keys by letting one key cover several resources"}
	}

	for i, key := range additional {
		if err := backends.CheckKey(key.Name); err != nil {
			return err
		}

		invalid := &backends.UsageError{What: fmt.Sprintf("additional key %q", key.Name)}
		switch {
		case strings.Contains(key.Name, "\n"):
			invalid.Why, invalid.Remedy = "the name contains a line break", "use a single-line name"
		case key.Name == own:
			invalid.Why, invalid.Remedy = "it is the same as the job's main key", "remove it from the additional keys"
		case slices.ContainsFunc(additional[:i], func(earlier Key) bool { return earlier.Name == key.Name }):
			invalid.Why, invalid.Remedy = "it is specified twice", "remove the duplicate"
		case key.Slots < 1:
			invalid.Why, invalid.Remedy = fmt.Sprintf("%d is not a valid number of slots", key.Slots), "use at least 1"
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

// AdditionalOwner returns the owner ID of a run's lease on an additional key. Each key needs a
// distinct ID, because a backend distinguishes a process's requests by owner. The ID is derived
// from the run's owner ID, so that other processes can find all of the run's leases.
func AdditionalOwner(owner, key string) string {
	return fmt.Sprintf("%.16x", sha256.Sum256([]byte(owner+"\n"+key)))
}

// additionalKey wraps a store, and translates requests for the run's own key into requests for one
// additional key.
type additionalKey struct {
	core.Backend
	key Key
}

// request converts r, a request for the job's own key, into a request for the additional key k.key.
//
// An additional key is only a lock, so the new request omits:
//   - the fields that describe the job, such as its tick;
//   - r.Caution, which delays a run after an outage;
//   - r.Last, which records a refusal in the key's history. An additional key has no history.
func (k additionalKey) request(r backends.Request) backends.Request {
	return backends.Request{
		Key: k.key.Name, Slots: k.key.Slots, Owner: AdditionalOwner(r.Owner, k.key.Name), Job: r.Key,
		Holder: r.Holder, Host: r.Host, PID: r.PID,
		TTL: r.TTL, LockDelay: r.LockDelay, Provisional: r.Provisional,
		Attachable: r.Attachable, AutoRenewed: r.AutoRenewed, Stoppable: r.Stoppable,
		Waited: r.Waited, Ticket: r.Ticket, Enclosing: r.Enclosing,
	}
}

// fullRequest is like the request method, but converts a core.Request.
func (k additionalKey) fullRequest(r core.Request) core.Request {
	r.JobGivesUp = r.Last
	r.Request = k.request(r.Request)
	r.OnCrash = nil // a crash found on the additional key belongs to another job
	return r
}

// refusalFor marks the refusal err as transient if r has a run id and is blocked only by an earlier
// run in the queue. The caller then retries instead of skipping the job, because if the earlier run
// is dead, the work for that run id might otherwise never be done.
//
// The store already applies this rule to the job's own key. refusalFor extends the rule to
// additional keys.
func refusalFor(r core.Request, err error) error {
	if held, ok := errors.AsType[*backends.HeldError](err); ok && r.RunID != "" {
		held.Transient = held.Transient || held.Cause.Kind == refusal.Waiter
	}
	return err
}

func (k additionalKey) Acquire(ctx context.Context, r core.Request) (backends.Lease, error) {
	lease, err := k.Backend.Acquire(ctx, k.fullRequest(r))
	if err != nil {
		return nil, refusalFor(r, err)
	}
	return additionalLease{core.LeaseOf(lease)}, nil
}

func (k additionalKey) Probe(ctx context.Context, r core.Request) error {
	return refusalFor(r, k.Backend.Probe(ctx, k.fullRequest(r)))
}

func (k additionalKey) Enqueue(ctx context.Context, r backends.Request) (int64, error) {
	return k.Backend.Enqueue(ctx, k.request(r))
}

func (k additionalKey) Wait(ctx context.Context, r core.Request) error {
	return k.Backend.Wait(ctx, k.fullRequest(r))
}

func (k additionalKey) Abandon(ctx context.Context, r backends.Request) error {
	return k.Backend.Abandon(ctx, k.request(r))
}

// additionalLease is a run's lease on a key given with --with.
type additionalLease struct{ core.Lease }

// Renew renews the lease. If the lease is lost, the error names the key.
func (l additionalLease) Renew(ctx context.Context, ttl time.Duration) error {
	return nameLoss(l.Request().Key, l.Lease.Renew(ctx, ttl))
}

// LostKeyError wraps backends.ErrLost with the name of the additional key whose lease was lost.
type LostKeyError struct {
	Key string
	Err error
}

func (e *LostKeyError) Error() string { return fmt.Sprintf("%v (additional key %q)", e.Err, e.Key) }
func (e *LostKeyError) Unwrap() error { return e.Err }

// nameLoss wraps ErrLost in a LostKeyError for key, and returns other errors unchanged.
func nameLoss(key string, err error) error {
	if errors.Is(err, backends.ErrLost) {
		return &LostKeyError{Key: key, Err: err}
	}
	return err
}

// Release releases the lease on an additional key (--with).
//
// Such a key has no history, so the store cannot tell a retry of a successful release from the
// release of a lost lease, and returns ErrLost for both. Release therefore ignores ErrLost. The
// caller, leases.Release, detects a real loss by renewing the lease first.
func (l additionalLease) Release(ctx context.Context, end backends.End) error {
	end.Output, end.At = "", nil

	if err := l.Lease.Release(ctx, end); !errors.Is(err, backends.ErrLost) {
		return err
	}
	return nil
}

// Report releases the lease on an additional key when the job has ended. If an operator has
// forcibly unlocked the key, Report returns an error that names the key.
//
// Report returns an empty Receipt, because the store sets Receipt.Gone both if the lease was lost
// and if this call repeats a successful release. To detect a lost lease, the caller (leases.Report)
// renews the lease before releasing it.
func (l additionalLease) Report(ctx context.Context, end backends.End, ago time.Duration) (core.Receipt, error) {
	end.Output, end.At = "", nil

	_, err := l.Lease.Report(ctx, end, ago)
	return core.Receipt{}, nameLoss(l.Request().Key, err)
}

// Additional returns the grants of the additional keys, in the order of Options.With.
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
