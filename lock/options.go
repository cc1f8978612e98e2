package lock

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/holder"
	"github.com/lockrun/lockrun/internal/client/run"
)

// Option configures how [Client.Run] acquires and renews its lease. Each Option corresponds to the
// lockrun command-line option of the same name.
type Option func(*settings)

// TTL sets the lease's time to live, which is how long a crashed holder blocks the key. The default
// is one minute. The lease is renewed every TTL/3.
func TTL(d time.Duration) Option { return func(s *settings) { s.TTL = d } }

// Grace sets how much time the function has to return after it is cancelled because the lease
// cannot be renewed. The default is ten seconds or TTL/6, whichever is shorter.
func Grace(d time.Duration) Option { return func(s *settings) { s.Grace = d } }

// Wait sets how long to wait in the queue if the key is held or paused. By default, Run returns
// [ErrHeld] immediately.
func Wait(d time.Duration) Option { return func(s *settings) { s.Wait = d } }

// LockDelay keeps the key held for d after the function is cancelled, times out or panics, or after
// the program crashes. Use it for work that can outlive its client, such as an SQL statement. After
// a crash, the delay is measured from the last lease renewal.
func LockDelay(d time.Duration) Option { return func(s *settings) { s.LockDelay = d } }

// RunID sets an idempotency key: once a run with this id has succeeded, later runs return
// [ErrDone]. An empty id disables the check, so make sure that an id taken from your data, such as
// an order number, is not empty.
func RunID(id string) Option { return func(s *settings) { s.RunID = id } }

// Schedule allows one successful run for each tick (scheduled time) of a cron expression. Run does
// not wait for the next tick, so the caller still needs its own scheduler.
func Schedule(cron string) Option { return func(s *settings) { s.Schedule = cron } }

// Slots sets how many runs may hold the key concurrently, as in a counting semaphore. The default
// is one.
func Slots(n int) Option { return func(s *settings) { s.Slots = n } }

// With makes Run acquire additional keys, each exclusively. Run acquires either all keys or none,
// so their order does not matter. The run id and history are recorded only under the main key
// passed to Run. [Held] returns the fencing token of an additional key.
func With(keys ...string) Option {
	return func(s *settings) {
		for _, key := range keys {
			WithSlot(key, 1)(s)
		}
	}
}

// WithSlot is like [With], but lets up to n runs hold key concurrently.
func WithSlot(key string, n int) Option {
	return func(s *settings) { s.With = append(s.With, holder.Key{Name: key, Slots: n}) }
}

// Attempts allows at most n starts of the same scheduled time or run id, across all hosts. A
// crashed run counts as an attempt, so n = 1 gives at-most-once execution. Further runs return
// [ErrHeld], with a [backends.HeldError] whose Attempts field is positive. This option requires
// [Schedule] or [RunID].
//
// On SQLite, the attempt is synced to disk before the function is called, so that it survives a
// power failure. If the sync fails or takes more than a few seconds, the function is still called.
func Attempts(n int) Option { return func(s *settings) { s.Attempts = n } }

// Standby makes Run wait up to d if another host is running the job for the same scheduled time or
// run id, and take over if that host dies. Run returns [ErrDone] if the other run succeeds, and
// [ErrHeld] if the other run fails or exceeds its own time limit. This option requires [Schedule]
// or [RunID].
func Standby(d time.Duration) Option { return func(s *settings) { s.Standby = d } }

// About sets the job description shown by lockrun's status, check and history commands and on its
// web page.
func About(text string) Option { return func(s *settings) { s.About = text } }

// Holder sets the lease holder's name, as shown by lockrun's status and history commands. The
// default is the host name.
func Holder(name string) Option { return func(s *settings) { s.Holder = name } }

type settings struct{ run.Spec }

func (c *Client) newSpec(key string, options []Option) (run.Spec, error) {
	s := settings{run.Spec{
		Key: key, Slots: 1, TTL: holder.DefaultTTL,
		Holder: c.host, Host: c.host, PID: c.pid,
		Noun: "the function", KeepAfter: keepAfter,
	}}
	for _, option := range options {
		option(&s)
	}

	return s.Spec, s.check()
}

// check validates the settings. In particular, TTL and Grace must leave time to cancel the function
// before another holder can acquire the lease.
func (s *settings) check() error {
	timing := holder.Options{Grace: s.Grace}.ForTTL(s.TTL)
	named := s.Schedule != "" || s.RunID != ""

	switch {
	case s.TTL < holder.MinTTL:
		return fmt.Errorf("a TTL of %s is too short; use at least %s", s.TTL, holder.MinTTL)
	case timing.Grace < 0 || timing.Grace >= s.TTL-timing.Heartbeat:
		return fmt.Errorf("a grace period of %s is invalid for a TTL of %s; use a positive duration shorter than two thirds of the TTL", timing.Grace, s.TTL)
	case s.LockDelay < 0:
		return fmt.Errorf("a lock delay of %s is invalid; use a positive duration, or 0 for no delay", s.LockDelay)
	case s.Slots < 1:
		return fmt.Errorf("a limit of %d slots is invalid; use at least 1", s.Slots)
	case s.Schedule != "" && s.RunID != "":
		return errors.New("the Schedule and RunID options cannot be combined; remove one of them")
	case s.Attempts < 0:
		return fmt.Errorf("a limit of %d attempts is invalid; use at least 1, or 0 for no limit", s.Attempts)
	case !named && (s.Attempts > 0 || s.Standby > 0):
		return errors.New("the Attempts and Standby options require Schedule or RunID")
	}

	return cmp.Or(backends.CheckKey(s.Key), backends.CheckRunID(s.RunID), backends.CheckHolder(s.Holder),
		backends.CheckAbout(s.About), holder.CheckKeys(s.Key, s.With))
}
