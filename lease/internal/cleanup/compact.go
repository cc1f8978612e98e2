package cleanup

import (
	"cmp"
	"context"

	"github.com/lockrun/lockrun/lease/internal/archive"
	"github.com/lockrun/lockrun/lease/internal/state"
	"github.com/lockrun/lockrun/lease/internal/storage"
)

// compact moves old records and run states from the key's document to the archive, and drops
// expired ones. Set swept during a full cleanup, so that compact also saves the current time in
// Document.Swept.
//
// Two documents cannot be written atomically, so data is first copied and then removed from the
// key's document. Readers read the key's document before the archive, so they miss nothing. If
// compact fails or runs twice, data is temporarily duplicated, which is harmless.
//
// Only data that is known to have been copied is removed. If archiving some run states fails, those
// states stay while the rest of the compaction proceeds. A state that changed after it was copied
// also stays; see state.Document.DropArchived.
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

// expirePages finds the oldest history page that is still needed, removes the expired records from
// that page, and returns its index.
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
