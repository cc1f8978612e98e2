package cleanup

import (
	"cmp"
	"context"

	"github.com/lockrun/lockrun/lease/internal/archive"
	"github.com/lockrun/lockrun/lease/internal/state"
	"github.com/lockrun/lockrun/lease/internal/storage"
)

// compact moves old records and marks out of the key's document, and drops those that have expired. With swept it notes
// that all folders are being cleaned.
//
// No store can write two documents at once, so a move has two steps: write the copy, then remove the original. A reader
// looks at the key's document first and at the copies afterwards, and so misses nothing. If compact fails or runs twice,
// something is in both places for a while, which does no harm.
//
// The second step is only for what the first has certainly done. If archiving fails, the marks that may be missing in
// the archive stay. The page and the expired records need not wait for that. A mark that has changed
// between the steps stays too, see state.Document.DropArchived.
func (s *sweeper) compact(ctx context.Context, swept bool) error {
	old := s.d
	first, err := s.expirePages(ctx)
	if err != nil {
		return err
	}

	expired := old.Expire(s.retention, s.at)
	page, ids := old.Log.FullPage(), old.RunIDsToArchive()
	if !swept && !expired && first == old.Log.First && page == nil && len(ids) < state.RecentRunStates {
		return nil
	}

	s.changed++
	if s.dry {
		s.changed += first - old.Log.First
		return nil
	}

	if page != nil {
		page, err = s.store.Create(ctx, storage.PageName(old.Key, old.Log.Next), page)
	}
	if err != nil {
		return err
	}

	archived, failure := archive.RunStates(ctx, s.store, old, ids, s.at)
	err = s.change(ctx, func(d *state.Document) {
		if page != nil {
			d.Log.DropPaged(old.Log.Next, page)
		}
		d.DropArchived(old, archived)
		if swept {
			d.Swept = s.at.Now.Unix()
		}

		d.Expire(s.retention, s.at)
		d.Log.First = max(d.Log.FirstNeeded(s.retention.Runs), min(first, d.Log.Next))
	})
	if err != nil {
		return err
	}

	dropped := storage.PageRange(old.Key, old.Log.First, min(s.d.Log.First, old.Log.Next+1))
	return cmp.Or(s.delete(ctx, dropped), failure)
}

// expirePages returns the first page that is still needed, and removes the records from it that are too old.
func (s *sweeper) expirePages(ctx context.Context) (first int, err error) {
	g := &s.d.Log
	first = g.FirstNeeded(s.retention.Runs)
	end := first + min(g.Next-first, s.limit)

	for n := 1; first < end; n = min(4*n, sweepStep) {
		pages, err := s.store.Timed().Load(ctx, storage.PageRange(s.d.Key, first, min(first+n, end))...)
		if err != nil {
			return 0, err
		}

		for _, page := range pages.Items {
			if young := s.unexpired(page.Data); len(young) > 0 {
				return first, s.shorten(ctx, page, young)
			}
			first++
		}
	}
	return first, nil
}
