package backends

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"
)

// These names exist only for programs written against the first release, 73b7790. lockrun itself
// does not use them.

// Maximum lengths in bytes.
//
// Deprecated: Use CheckKey, CheckRunID, CheckHolder and CheckReason.
const (
	MaxKey    = 255
	MaxRunID  = 255
	MaxHolder = 255
	MaxReason = 1024
)

// CheckOwner returns a *UsageError unless owner has the format that NewOwner produces.
//
// Deprecated: Use NewOwner.
func CheckOwner(owner string) error {
	if len(owner) != 32 || strings.Trim(owner, "0123456789abcdef") != "" {
		return &UsageError{What: "owner", Why: "must be 32 hexadecimal digits"}
	}
	return nil
}

// Check returns a *UsageError if a field is out of range.
//
// Deprecated: Use package lock, which builds its own requests.
func (r Request) Check() error {
	err := cmp.Or(CheckKey(r.Key), CheckOwner(r.Owner), CheckHolder(r.Holder), CheckHolder(r.Host), CheckRunID(r.RunID))
	switch {
	case err != nil:
		return err
	case r.TTL <= 0:
		return &UsageError{What: "ttl " + r.TTL.String(), Why: "must be positive"}
	case r.Slots < 1:
		return &UsageError{What: fmt.Sprint("slots ", r.Slots), Why: "must be at least 1"}
	case r.Token < 0 || r.Token >= 1<<53:
		return &UsageError{What: fmt.Sprint("token ", r.Token), Why: "must be between 0 and 2^53-1"}
	case r.HoldAtLeast < 0:
		return &UsageError{What: "hold-at-least " + r.HoldAtLeast.String(), Why: "must not be negative"}
	}
	return nil
}

// Check returns an error if the grant is inconsistent with the request.
//
// Deprecated: Package lease creates the grants for all stores, and they are always consistent.
func (g Grant) Check(r Request) error {
	switch {
	case g.Token <= 0 || g.Token >= 1<<53:
		return fmt.Errorf("the store granted token %d, which is not between 1 and 2^53-1", g.Token)
	case g.Slot < 0 || g.Slot >= r.Slots:
		return fmt.Errorf("the store granted slot %d, which is out of range for a key with %d slots", g.Slot, r.Slots)
	case g.Attempt < 1:
		return fmt.Errorf("the store returned invalid attempt number %d", g.Attempt)
	case g.TTL <= 0 || g.TTL > r.TTL+time.Millisecond || g.Drift < 0:
		return fmt.Errorf("the store granted a TTL of %v instead of %v", g.TTL, r.TTL)
	}
	return nil
}

// Waiter is implemented by backends that can wait for a key.
//
// Deprecated: Every Backend has a Wait method.
type Waiter interface {
	Wait(ctx context.Context, r Request) error
}

// ErrNoWaiter means that a backend does not support waiting.
//
// Deprecated: Every Backend supports waiting.
var ErrNoWaiter = errors.New("the store does not support waiting for a lease")

// WaitOn waits until r is worth retrying.
//
// Deprecated: Use Backend.Wait.
func WaitOn(ctx context.Context, b Backend, r Request) error { return b.Wait(ctx, r) }

// Liveness is implemented by leases that are kept alive by open files.
//
// Deprecated: Use Lease.Files.
type Liveness interface {
	Files() []*os.File
}

// FilesOf returns the files of all leases that are not nil.
//
// Deprecated: Use Lease.Files.
func FilesOf(leases ...Lease) (all []*os.File) {
	for _, l := range leases {
		if l != nil {
			all = append(all, l.Files()...)
		}
	}
	return all
}

// Limiter is implemented by backends that have a maximum TTL.
//
// Deprecated: None of lockrun's backends implements it.
type Limiter interface {
	LongestTTL(ctx context.Context) (time.Duration, error)
}

// Fixed is implemented by leases that cannot be renewed with a different TTL.
//
// Deprecated: All of lockrun's leases can be renewed with any TTL.
type Fixed interface {
	FixedTTL() bool
}

// AnyFixed reports whether any of the leases has a fixed TTL.
//
// Deprecated: None of lockrun's leases has a fixed TTL.
func AnyFixed(leases ...Lease) bool {
	return slices.ContainsFunc(leases, func(l Lease) bool {
		f, ok := l.(Fixed)
		return ok && f.FixedTTL()
	})
}

// Historian unwraps b by calling its Historian method repeatedly, and returns the innermost
// backend.
//
// Deprecated: Use b.History.
func Historian(b Backend) Backend {
	for {
		outer, ok := b.(interface{ Historian() Backend })
		if !ok {
			return b
		}

		inner := outer.Historian()
		if inner == nil || inner == b {
			return b
		}
		b = inner
	}
}

// HasToken reports whether one of the states has the token.
//
// Deprecated: Use slices.ContainsFunc.
func HasToken(states []State, token int64) bool {
	return slices.ContainsFunc(states, func(s State) bool { return s.Token == token })
}

// OfSameRun returns the held lease that has the same key and token as like. Failing that, it
// returns the key's lease held by the same process if there is exactly one, and otherwise nil.
//
// Deprecated: Use slices.IndexFunc.
func OfSameRun(states []State, like State) *State {
	var ofProcess []*State
	for i, s := range states {
		switch {
		case s.State != Held || s.Key != like.Key:
		case s.Token == like.Token:
			return &states[i]
		case s.Holder == like.Holder && s.Host == like.Host && s.PID == like.PID:
			ofProcess = append(ofProcess, &states[i])
		}
	}

	if len(ofProcess) != 1 {
		return nil
	}
	return ofProcess[0]
}

// GivingBack returns a context with a short timeout that is not cancelled when ctx is.
//
// Deprecated: Use context.WithoutCancel.
func GivingBack(ctx context.Context, timeout time.Duration) (context.Context, context.CancelFunc) {
	return context.WithTimeout(context.WithoutCancel(ctx), min(700*time.Millisecond, timeout))
}

// Aside runs one function at a time in the background.
//
// Deprecated: Use a goroutine and sync.Mutex.TryLock.
type Aside chan struct{}

// NewAside returns an idle Aside.
//
// Deprecated: See Aside.
func NewAside() Aside { return make(Aside, 1) }

// Do starts f in a goroutine, unless an earlier function is still running. The context passed to f
// is not cancelled when ctx is.
func (a Aside) Do(ctx context.Context, timeout time.Duration, f func(context.Context)) {
	select {
	case a <- struct{}{}:
	default:
		return
	}

	go func() {
		defer func() { <-a }()
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), timeout)
		defer cancel()
		f(ctx)
	}()
}

// IsCertificate reports whether err is a failure to verify the server's certificate.
//
// Deprecated: Use Unreachable, which also provides a remedy.
func IsCertificate(err error) bool {
	return errors.As(err, new(*tls.CertificateVerificationError)) || errors.As(err, new(x509.HostnameError)) ||
		errors.As(err, new(x509.UnknownAuthorityError)) || errors.As(err, new(x509.CertificateInvalidError))
}

// NoTLS returns a *UsageError if the URL has a parameter that only makes sense with TLS.
//
// Deprecated: Use OptionalTLS.
func (u *URL) NoTLS(remedy string) error {
	for _, name := range []string{"ca", "cert", "key", "server_name"} {
		if u.Param(name) != "" {
			return u.wrong(name+" is set, but TLS is disabled", remedy)
		}
	}
	return nil
}

// Follower is implemented by backends that stream records as they are written.
//
// Deprecated: None of lockrun's backends implements it. Call Backend.History with Query.Since.
type Follower interface {
	Follow(ctx context.Context, q Query, emit func(Record) error) error
}

// Walker is implemented by backends that pass their history to f, one record at a time.
//
// Deprecated: None of lockrun's backends implements it. Call Backend.History for each key.
type Walker interface {
	Walk(ctx context.Context, q Query, f func(r *Record) error) error
}
