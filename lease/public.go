package lease

import (
	"context"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/full"
)

// public is a backend as other programs get it. lockrun's own code converts it with full.Of, and sends a full.Request.
type public struct{ *backend }

// publicIniter is public for a store that has to be created once.
type publicIniter struct {
	public
	backends.Initer
}

// Public is for full.Public.
func (b *backend) Public() backends.Backend {
	if b.store.Can.Initer != nil {
		return publicIniter{public{b}, &initer{b}}
	}
	return public{b}
}

// Full is for full.Of.
func (p public) Full() full.Backend {
	if p.store.Can.Initer != nil {
		return &initer{p.backend}
	}
	return p.backend
}

func (p public) Acquire(ctx context.Context, r backends.Request) (backends.Lease, error) {
	return p.backend.Acquire(ctx, full.Request{Request: r, ShowsPlace: true})
}

func (p public) Wait(ctx context.Context, r backends.Request) error {
	return p.backend.Wait(ctx, full.Plain(r))
}

// Probe implements backends.Prober.
func (p public) Probe(ctx context.Context, r backends.Request) error {
	return p.backend.Probe(ctx, full.Request{Request: r, ShowsPlace: true})
}
