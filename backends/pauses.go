package backends

import (
	"strings"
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
