// Package besteffort marks store requests that a run can do without, such as output snapshots. A
// store must not let such a request use up anything that a renewal may need: a login attempt, or a
// connection that might not be replaceable.
package besteffort

import "context"

type key struct{}

// Mark returns a context for best-effort requests.
func Mark(ctx context.Context) context.Context { return context.WithValue(ctx, key{}, true) }

// Is reports whether ctx derives from [Mark].
func Is(ctx context.Context) bool { return ctx.Value(key{}) != nil }
