package core

import (
	"context"
	"errors"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// PauseRule pauses all runs in a scope, including runs of keys that do not exist yet.
type PauseRule struct {
	Scope      backends.PauseScope
	By, Reason string
	Since      time.Time
	Until      time.Time // zero means until resumed
}

// RulePauser stores pauses of many keys as rules. A key is paused while a rule covers it or while
// it has a pause of its own.
//
// After changing the rules, the caller must pass each key in the scope (every key, for a new drain)
// to CopyPauseRules or ResumeScope. Until then, runs that are already waiting do not see the
// change.
type RulePauser interface {
	// SetPauseRule sets or replaces the rule for exactly this scope.
	SetPauseRule(ctx context.Context, scope backends.PauseScope, p backends.Pause) error

	// EndPauseRule removes the rule for this scope, or returns ErrNotHeld if there is none.
	EndPauseRule(ctx context.Context, scope backends.PauseScope) error

	// PauseRules returns the rules that are in force, including drains.
	PauseRules(ctx context.Context) ([]PauseRule, error)

	// CopyPauseRules copies the effect of the rules into the key's document. It does not create a
	// missing key.
	CopyPauseRules(ctx context.Context, key string) error

	// ResumeScope is like CopyPauseRules, but also ends the key's own Bulk pauses that have this
	// scope or no scope. It returns ErrNotHeld if it ended neither such a pause nor a copied rule.
	ResumeScope(ctx context.Context, key string, scope backends.PauseScope) error
}

// IsDrained reports whether err is a refusal because the requesting host is drained (paused by an
// operator).
func IsDrained(err error) bool {
	held, ok := errors.AsType[*backends.HeldError](err)
	return ok && held.Drained
}
