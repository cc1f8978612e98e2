package core

import "context"

// A survey goes through the exported backends.Surveyor, which cannot gain an argument. So this hint travels in the context.

type pollingKey struct{}

// Polling returns a context for a survey that will be repeated. The backend may then keep what it reads, and fetch only
// what has changed the next time.
func Polling(ctx context.Context) context.Context { return context.WithValue(ctx, pollingKey{}, true) }

// IsPolling reports whether ctx comes from [Polling].
func IsPolling(ctx context.Context) bool { return ctx.Value(pollingKey{}) != nil }
