package backends

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/lockrun/lockrun/internal/record/refusal"
	"github.com/lockrun/lockrun/internal/storekit/reword"
	"github.com/lockrun/lockrun/internal/storekit/secret"
)

// ErrLost means that the caller definitely no longer holds the lease, because it has expired, been
// broken or removed, or passed to another run.
var ErrLost = errors.New("the lease is no longer ours")

// ErrNotHeld means that there was definitely nothing to break or to resume.
var ErrNotHeld = errors.New("not held")

// ErrVersion means that the store contains data in an older layout or a newer format. It must not
// be treated as an outage, because another version of lockrun may hold the key.
var ErrVersion = errors.New("the data was written by another version of lockrun")

// ErrLogin means that the server rejected the user name or password.
var ErrLogin = errors.New("authentication failed")

// ErrLocal indicates a configuration error on this host, such as a missing credentials file. It
// must not be treated as an outage, because the store may be up and another host may hold the key.
var ErrLocal = errors.New("this host is not configured correctly for the store")

// HeldError reports that the store refused a lease, usually because another run holds the key or an
// operator has paused it. Unlike an outage, a refusal is definite: the lease was not granted.
//
// Check Final to decide whether to retry, and Attempts to detect a run id whose work may be
// incomplete. All times are on the store's clock.
type HeldError struct {
	Key string

	// Holder names the run that blocks the request, or the operator who paused the key. If the key
	// has several slots, that run is the one with the requested run id, or else the one whose slot
	// will be free first.
	Holder string

	Host  string // the holder's host name
	PID   int    // the holder's process ID
	Token int64  // the holder's fencing token, or 0 for a pause

	Since  time.Time     // when the lease or pause began
	Until  time.Time     // when it ends unless it is renewed; zero for a pause without a time limit
	Left   time.Duration // the time remaining until Until
	Paused bool          // the key is paused instead of held

	// Reason is empty, a constant such as [MinimumHold], [SameRun] or [Waiting], the operator's
	// reason for a pause, or an explanation of a Final refusal.
	Reason string

	// Final is true if waiting cannot help: the run id has no attempt left, a standby's run id has
	// failed, or a newer run has replaced this one.
	Final bool

	// Place is the position, starting at 1, that the request has in the queue or would get by
	// waiting. It is 0 if the request does not wait.
	Place int

	// Unstoppable is true if the holder ignores stop requests, so [Request.Replace] can only wait.
	Unstoppable bool

	Slow    bool // the holder has been running for much longer than usual
	SameRun bool // the holder has or had the requested run id

	// Transient is true if the obstacle will disappear soon, possibly without any run starting. The
	// caller should retry even if it does not otherwise wait.
	Transient bool

	// Attempts is the number of times that the run id has been started, if that is why the refusal
	// is Final, and otherwise 0. [Request.Rerun] overrides such a refusal.
	Attempts int

	// Drained is true if the requesting host is paused instead of the key. Paused and Final are
	// then also true, and the refusal is not recorded in the history.
	Drained bool

	Cause     refusal.Cause // the machine-readable form of Reason
	LockDelay time.Duration // the holder's Request.LockDelay
	Dates     refusal.Dates
}

// Error describes who holds or paused the key, and for what period.
func (e *HeldError) Error() string {
	switch {
	case e.Final:
		return fmt.Sprintf("%q: %s", e.Key, e.Reason)
	case e.Reason == Waiting && !e.Paused:
		return fmt.Sprintf("%q is reserved for %s, which has been waiting since %s", e.Key, e.Holder, e.Since.UTC().Format(time.RFC3339))
	}

	verb, until := "held", "until resumed"
	if e.Paused {
		verb = "paused"
	}
	if !e.Until.IsZero() {
		until = "until " + e.Until.UTC().Format(time.RFC3339)
	}
	s := fmt.Sprintf("%q is %s by %s since %s, %s", e.Key, verb, e.Holder, e.Since.UTC().Format(time.RFC3339), until)
	if e.Reason != "" {
		s += " (" + e.Reason + ")"
	}
	return s
}

// DoneError means that a run with this id has already succeeded.
type DoneError struct {
	Key   string
	RunID string

	// At is the time of the success on the store's clock. For all but the newest ticks of a
	// schedule, it is the time of the tick instead.
	At time.Time

	Schedule, Zone string // of the successful run; "" if it had none or they are unknown
}

// Error names the run and when it succeeded.
func (e *DoneError) Error() string {
	return fmt.Sprintf("run %q of %q already succeeded at %s", e.RunID, e.Key, e.At.UTC().Format(time.RFC3339))
}

// Error is a store failure, after which it is unknown whether the operation took effect. Its
// message is a single line without secrets, and includes a remedy if one is known.
type Error struct {
	Op      string // the failed operation, such as "release the lease"
	Backend string // the result of Backend.Name
	Err     error  // the underlying cause
	Remedy  string // what the user can do about it; "" if unknown

	// Permanent marks a problem that must be corrected rather than an outage, such as wrong
	// credentials, a missing permission or table, or an invalid certificate.
	Permanent bool
}

// Error formats the operation, backend, cause and remedy. It omits an address at the start of the
// cause if the backend's name already contains that address.
func (e *Error) Error() string {
	cause := fmt.Sprint(e.Err)
	if addr, rest, found := strings.Cut(cause, ": "); found && strings.Contains(strings.Replace(e.Backend, "@", "://", 1)+"/", "://"+addr+"/") {
		cause = rest
	}
	s := reword.TrimPeriod(cause)
	if e.Op != "" {
		s = fmt.Sprintf("cannot %s on %s: %s", e.Op, e.Backend, s)
	}
	if e.Remedy != "" {
		s += "; " + e.Remedy
	}
	return secret.MaskInMessage(e.Backend, s)
}

// Unwrap returns the cause.
func (e *Error) Unwrap() error { return e.Err }

// Permanent returns an *Error for a problem that must be corrected, as opposed to an outage.
func Permanent(cause, remedy string) error {
	return &Error{Err: errors.New(cause), Remedy: remedy, Permanent: true}
}

// IsPermanent reports whether err is a problem that must be corrected rather than an outage.
// Timeouts, throttling and a store that accepts no writes count as outages. A permanent error can
// still clear by itself, because a server that is starting up may reject valid users and tables.
func IsPermanent(err error) bool {
	var e *Error
	return errors.As(err, &e) && e.Permanent
}

// UsageError reports invalid input, such as a malformed backend URL or key. The store was not
// modified.
type UsageError struct {
	What   string // the invalid input, with secrets removed
	Why    string
	Remedy string
}

// Error formats What, Why and Remedy.
func (e *UsageError) Error() string {
	s := e.What + ": " + e.Why
	if e.Remedy != "" {
		s += "; " + e.Remedy
	}
	return s
}

// IsRefusal reports whether err is a definite refusal, either by the store or by input validation.
// After any other error, it is unknown whether the operation took effect.
func IsRefusal(err error) bool {
	var held *HeldError
	var done *DoneError
	var usage *UsageError
	return errors.As(err, &held) || errors.As(err, &done) || errors.As(err, &usage) || errors.Is(err, ErrLost) || errors.Is(err, ErrNotHeld)
}
