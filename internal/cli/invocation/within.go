package invocation

import (
	"context"
	"time"
)

// Within returns the result of query, or the zero value if limit passes first. It returns on time
// even if a client library ignores the deadline.
func Within[T any](limit time.Duration, query func(context.Context) T) (result T) {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()

	done := make(chan T, 1)
	go func() { done <- query(ctx) }()

	select {
	case result = <-done:
	case <-ctx.Done():
	}
	return result
}
