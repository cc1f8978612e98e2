package archive

import (
	"context"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/lease/internal/state"
	"github.com/lockrun/lockrun/lease/internal/storage"
)

// Records parses the given history pages, skipping any that have been deleted.
func Records(pages []backends.Item) (all []backends.Record) {
	for _, p := range pages {
		if p.Version != "" {
			all = append(all, state.ParsePage(p.Data)...)
		}
	}
	return all
}

// FindRecord searches d and then its history pages for the record with the given fencing token. The
// search goes back only as far as the time when the token was granted, which the caller passes as
// at.
func FindRecord(ctx context.Context, store *storage.Client, d *state.Document, token int64, at time.Time) (*backends.Record, error) {
	if r := d.Log.Find(token); r != nil {
		return r, nil
	}
	for _, name := range slices.Backward(storage.PageNames(d)) {
		v, err := store.Load(ctx, name)
		if err != nil {
			return nil, err
		}
		page := Records(v.Items)
		if i := slices.IndexFunc(page, func(r backends.Record) bool { return r.Token == token }); i >= 0 {
			return &page[i], nil
		}
		if len(page) > 0 && page[0].EndedAt.Before(at) {
			break
		}
	}
	return nil, nil
}
