package backends

import (
	"context"
	"strings"
	"time"
)

// PauseScope identifies the runs to which a pause rule applies: those of a set of keys, or those of
// one host. It is stored verbatim. A scope that this release does not recognise matches no run.
type PauseScope string

const (
	allKeys     = "all"
	prefixScope = "prefix:"
	hostScope   = "host:"
	mainScope   = "main:"
)

// PrefixScope returns the scope of the keys that begin with prefix. An empty prefix matches all
// keys.
func PrefixScope(prefix string) PauseScope {
	if prefix == "" {
		return allKeys
	}
	return PauseScope(prefixScope + prefix)
}

// HostScope returns the scope of the runs with the given [Request.Holder]. A rule with this scope
// drains the host, so that other hosts run its jobs.
func HostScope(holder string) PauseScope { return PauseScope(hostScope + holder) }

// Host returns the holder of a scope created by [HostScope]. ok is false for any other scope.
func (s PauseScope) Host() (holder string, ok bool) { return strings.CutPrefix(string(s), hostScope) }

// Under restricts a host's scope to requests whose [Request.Main] equals main.
func (s PauseScope) Under(main string) PauseScope {
	if main == "" {
		return s
	}
	return PauseScope(mainScope+main+"/") + s
}

// Prefix returns the prefix of a scope created by [PrefixScope]. ok is false for any other scope.
func (s PauseScope) Prefix() (prefix string, ok bool) {
	if s == allKeys {
		return "", true
	}
	return strings.CutPrefix(string(s), prefixScope)
}

// Covers reports whether the scope includes all runs of the key.
func (s PauseScope) Covers(key string) bool {
	prefix, ok := s.Prefix()
	return ok && strings.HasPrefix(key, prefix)
}

// EnclosingRun is a run that holds a lease in this store and whose job requests another lease.
// Because a pause must not affect a running job, a pause or drain that covers an enclosing run does
// not block the runs nested in it.
type EnclosingRun struct {
	Key, Holder string
	Next        *EnclosingRun // another enclosing run, or nil
}

// PauseRule pauses all runs in a scope, including runs of keys that do not exist yet.
type PauseRule struct {
	Scope      PauseScope
	By, Reason string
	Since      time.Time
	Until      time.Time // zero means until resumed
}

// RulePauser is implemented by backends that store pauses of many keys as rules. A key is paused
// while a rule covers it or while it has a pause of its own.
//
// After changing the rules, the caller must pass each key in the scope (every key, for a new drain)
// to CopyPauseRules or ResumeScope. Until then, older releases and runs that are already waiting do
// not see the change.
type RulePauser interface {
	// SetPauseRule sets or replaces the rule for exactly this scope.
	SetPauseRule(ctx context.Context, scope PauseScope, p Pause) error

	// EndPauseRule removes the rule for this scope, or returns ErrNotHeld if there is none.
	EndPauseRule(ctx context.Context, scope PauseScope) error

	// PauseRules returns the rules that are in force, including drains.
	PauseRules(ctx context.Context) ([]PauseRule, error)

	// CopyPauseRules copies the effect of the rules into the key's document. It does not create a
	// missing key.
	CopyPauseRules(ctx context.Context, key string) error

	// ResumeScope is like CopyPauseRules, but also ends the key's own Bulk pauses that have this
	// scope or no scope. It returns ErrNotHeld if it ended neither such a pause nor a copied rule.
	ResumeScope(ctx context.Context, key string, scope PauseScope) error
}
