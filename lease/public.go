package lease

import (
	"context"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
)

// public wraps backend for external callers, whose backends.Request it converts to a core.Request.
// lockrun's own code needs the extra fields of core.Request, so it removes the wrapper with
// core.Of.
type public struct{ *backend }

// publicIniter is the backend of a store that requires one-time initialisation. It adds an Init
// method to `public`.
type publicIniter struct {
	public
	backends.Initer
}

// Public wraps b in the public backends.Backend interface. It is called by core.Public.
func (b *backend) Public() backends.Backend {
	if b.store.Can.Initer != nil {
		return publicIniter{public{b}, &initer{b}}
	}
	return public{b}
}

// Full returns the underlying backend with its internal interface. It is called by core.Of.
func (p public) Full() core.Backend {
	if p.store.Can.Initer != nil {
		return &initer{p.backend}
	}
	return p.backend
}

func (p public) Acquire(ctx context.Context, r backends.Request) (backends.Lease, error) {
	return p.backend.Acquire(ctx, core.Request{Request: r, ShowsPlace: true})
}

func (p public) Wait(ctx context.Context, r backends.Request) error {
	return p.backend.Wait(ctx, core.Plain(r))
}
