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

// FindRecord searches d and its history pages for a record that matches, newest page first.
//
// It always searches the pages from firstPage on, which hold every record written since Log.Next had
// that value. It searches older pages until one begins with a run that ended before since. That is
// only an estimate, because a crash or a late result is written long after its run ended.
func FindRecord(ctx context.Context, store *storage.Client, d *state.Document, firstPage int, since time.Time,
	match func(backends.Record) bool) (*backends.Record, error) {
	if r := d.Log.Newest(match); r != nil {
		return r, nil
	}
	for n := d.Log.Next - 1; n >= d.Log.First; n-- {
		v, err := store.Load(ctx, storage.PageName(d.Key, n))
		if err != nil {
			return nil, err
		}
		page := Records(v.Items)
		if i := slices.IndexFunc(page, match); i >= 0 {
			return &page[i], nil
		}
		if n <= firstPage && len(page) > 0 && page[0].EndedAt.Before(since) {
			break
		}
	}

	kept := d.Log.All()
	if i := slices.IndexFunc(kept, match); i >= 0 {
		return &kept[i], nil
	}
	return nil, nil
}
