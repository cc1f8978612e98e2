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

// Option changes how [Client.Run] takes and keeps its lease. Each means what the command's option of that name means.
type Option func(*settings)

// TTL is how long a crashed holder blocks the key. The default is a minute. The lease is renewed after a third of it.
func TTL(d time.Duration) Option { return func(s *settings) { s.TTL = d } }

// Grace is the time that the function has to return if the lease cannot be renewed. The default is ten seconds, and at most a
// sixth of the TTL.
func Grace(d time.Duration) Option { return func(s *settings) { s.Grace = d } }

// Wait is how long to wait in the queue if the key is held or paused. By default Run returns [ErrHeld] at once.
func Wait(d time.Duration) Option { return func(s *settings) { s.Wait = d } }

// LockDelay keeps the key held this long after a function that did not end by itself: it was cancelled, timed out or panicked,
// or the program died. It is for work that outlives its client, like an SQL statement. After a death it counts from the last renewal.
func LockDelay(d time.Duration) Option { return func(s *settings) { s.LockDelay = d } }

// RunID allows one successful run with this id. An empty id is no id, and allows any number of runs: check one that comes from
// your data, like an order's number.
func RunID(id string) Option { return func(s *settings) { s.RunID = id } }

// Schedule allows one successful run for each tick of a cron expression. It does not wait for the tick.
func Schedule(cron string) Option { return func(s *settings) { s.Schedule = cron } }

// Slots is how many runs may hold the key at once. The default is one.
func Slots(n int) Option { return func(s *settings) { s.Slots = n } }

// With also holds these keys, each alone. A run takes all of its keys or none, so their order does not matter. Only the key
// that Run is given has the run id and the history. [Held] returns the token of a further key.
func With(keys ...string) Option {
	return func(s *settings) {
		for _, key := range keys {
			WithSlot(key, 1)(s)
		}
	}
}

// WithSlot is [With] for one of n slots of a key.
func WithSlot(key string, n int) Option {
	return func(s *settings) { s.With = append(s.With, holder.Key{Name: key, Slots: n}) }
}

// Attempts starts a tick or run id at most n times, on all hosts together. A crash counts, so 1 means at most once.
// Further runs get [ErrHeld], with a [backends.HeldError] whose Attempts is above 0. It needs [Schedule] or [RunID].
func Attempts(n int) Option { return func(s *settings) { s.Attempts = n } }

// Standby waits up to d while another host runs this tick or run id, and takes over if that host dies. If the other run
// succeeds, Run returns [ErrDone], and if it fails or times out, [ErrHeld]. It needs [Schedule] or [RunID].
func Standby(d time.Duration) Option { return func(s *settings) { s.Standby = d } }

// About says what the job is, for lockrun status, check and history, and for the web page.
func About(text string) Option { return func(s *settings) { s.About = text } }

// Holder is the name that lockrun status and history show. The default is the host's name.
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

// check rejects settings with which the lease could pass on before the function was told.
func (s *settings) check() error {
	timing := holder.Options{Grace: s.Grace}.ForTTL(s.TTL)
	named := s.Schedule != "" || s.RunID != ""

	switch {
	case s.TTL < holder.MinTTL:
		return fmt.Errorf("a TTL of %s is too short; use at least %s", s.TTL, holder.MinTTL)
	case timing.Grace < 0 || timing.Grace >= s.TTL-timing.Heartbeat:
		return fmt.Errorf("a grace of %s does not fit a TTL of %s; use a positive one under two thirds of it", timing.Grace, s.TTL)
	case s.LockDelay < 0:
		return fmt.Errorf("a lock delay of %s is negative; use 0 for none", s.LockDelay)
	case s.Slots < 1:
		return fmt.Errorf("nothing can run in %d slots; use at least 1", s.Slots)
	case s.Schedule != "" && s.RunID != "":
		return errors.New("a schedule and a run id cannot be combined; leave one of them out")
	case s.Attempts < 0:
		return fmt.Errorf("nothing can run in %d attempts; use at least 1, or 0 for no limit", s.Attempts)
	case !named && (s.Attempts > 0 || s.Standby > 0):
		return errors.New("attempts and a standby need to know which run is meant; add a schedule or a run id")
	}

	return cmp.Or(backends.CheckKey(s.Key), backends.CheckRunID(s.RunID), backends.CheckHolder(s.Holder),
		backends.CheckAbout(s.About), holder.CheckKeys(s.Key, s.With))
}
