package lease

import (
	"context"
	"iter"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
)

func (b *backend) Status(ctx context.Context, keys ...string) ([]backends.State, error) {
	return b.reports.Status(ctx, keys...)
}

func (b *backend) History(ctx context.Context, q backends.Query) ([]backends.Record, error) {
	return b.reports.Query(ctx, q)
}

// Survey implements core.Surveyor.
func (b *backend) Survey(ctx context.Context, s core.Selection) iter.Seq2[*core.Entry, error] {
	return b.reports.Survey(ctx, s)
}

// Records implements core.Surveyor.
func (b *backend) Records(ctx context.Context, q backends.Query, s core.Selection) iter.Seq2[backends.Record, error] {
	return b.reports.Records(ctx, q, s)
}
