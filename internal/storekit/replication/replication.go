// Package replication tells package lease when a read is no substitute for an acknowledged write.
//
// A primary that waits for a replica before it acknowledges a write may still show that write to
// readers, although no replica has received it. Promoting a replica then loses the write. The
// acknowledgement of a later write of the same document covers the earlier one, because replicas
// receive writes in order.
//
// The information travels in the context, so that it passes through a quorum and through a
// program's own wrapper of a store. Both would hide an optional interface.
package replication

import (
	"context"
	"sync/atomic"
)

// Check reports whether a document that was read must be rewritten to confirm it. It may send a
// request, because it is called only in the rare case that the result matters.
type Check func(context.Context) bool

type key struct{}

// Track returns a context that records calls of [NoteRead].
func Track(ctx context.Context) context.Context {
	return context.WithValue(ctx, key{}, new(atomic.Value))
}

// NoteRead is called by a store whose primary may show unreplicated writes, whenever it returns a
// document that it has read: in Load, and in a Swap that conflicts.
func NoteRead(ctx context.Context, check Check) {
	if noted, tracked := ctx.Value(key{}).(*atomic.Value); tracked {
		noted.Store(check)
	}
}

// NeedsRewrite reports whether the documents that were read since ctx was derived from [Track] must
// be rewritten to confirm them.
func NeedsRewrite(ctx context.Context) bool {
	noted, tracked := ctx.Value(key{}).(*atomic.Value)
	if !tracked {
		return false
	}

	check, found := noted.Load().(Check)
	return found && check(ctx)
}
