package history

import (
	"context"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/lease/internal/state"
	"github.com/lockrun/lockrun/lease/internal/storage"
)

// gaps returns history records for a key's missed ticks, if q asks for them. Missed ticks have the
// same retention period as completed run ids.
func (r *reporter) gaps(s *snapshot, q backends.Query) []backends.Record {
	if !q.AsksFor(backends.Missed) {
		return nil
	}

	s.Settle(s.at)
	e := core.Entry{Key: s.Key, Store: r.store.Name(), States: s.States(s.at), Ticks: s.ReportedFates(s.at), Expected: s.Expectations()}
	return e.Missed()
}

// started returns the scheduled times for which a run was started. It searches only the intervals
// in r.Within.
func (r *reporter) started(ctx context.Context, s *snapshot) ([]time.Time, error) {
	if len(r.Within) == 0 {
		return nil, nil
	}

	ranges, err := r.ranges(ctx, s, r.Within)
	if err != nil {
		return nil, err
	}
	return s.Started(ranges, r.Within), nil
}

// EndedTicks implements core.TickKeeper.EndedTicks.
func (rs *Reports) EndedTicks(ctx context.Context, key string, within []core.Stretch) ([]time.Time, error) {
	r := rs.begin(core.Selection{Keys: []string{key}}, rs.store.Timeouts.Request)

	snapshots, err := r.documents(ctx, r.Keys)
	if err != nil {
		return nil, r.store.Explain("read the ticks", err)
	}

	ranges, err := r.ranges(ctx, snapshots[0], within)
	if err != nil {
		return nil, r.store.Explain("read the ticks", err)
	}
	return snapshots[0].Ended(ranges, within), nil
}

// ranges loads the archived ticks for the given intervals.
func (r *reporter) ranges(ctx context.Context, s *snapshot, within []core.Stretch) (ranges []state.TickLines, _ error) {
	var names []string
	if s.Archived {
		names = rangeNames(s.Key, within)
	}

	v, err := r.reader.Load(ctx, names...)
	if err != nil {
		return nil, err
	}

	for _, it := range v.Items {
		ranges = append(ranges, state.ParseTicks(it.Data))
	}
	return ranges, nil
}

// rangeNames returns the names of the tick archive documents that cover the given intervals.
func rangeNames(key string, all []core.Stretch) (names []string) {
	for _, s := range all {
		for t := s.First; t.Before(s.Last); t = t.Add(state.TicksSpan * time.Second) {
			names = append(names, storage.TicksName(key, t))
		}
		names = append(names, storage.TicksName(key, s.Last))
	}

	slices.Sort(names)
	return slices.Compact(names)
}
