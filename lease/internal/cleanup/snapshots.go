package cleanup

import (
	"context"
	"slices"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core/snapshot"
	"github.com/lockrun/lockrun/lease/internal/archive"
	"github.com/lockrun/lockrun/lease/internal/state"
	"github.com/lockrun/lockrun/lease/internal/storage"
)

// TrimSnapshots deletes a key's obsolete snapshots of job output. It is separate from AfterRecord
// to save a request for jobs that take no snapshots.
//
// How long a snapshot is kept depends on how its run ended. If the run's record is no longer in the
// key's document, TrimSnapshots infers the outcome from the snapshot. Only Prune searches the
// archived history for the record, because that can take 100 requests.
func (c *Cleaner) TrimSnapshots(ctx context.Context, key string) error {
	// List the output snapshots before reading the key's document. Otherwise a run that started
	// between the two requests would be missing from the document, and its snapshot could be
	// deleted while the job is still running.
	names, err := c.store.List(ctx, storage.Snapshots.Dir(key))
	if err != nil || len(names) == 0 {
		return err
	}
	slices.Sort(names)

	v, err := c.store.Load(ctx, storage.KeyName(key))
	if err != nil {
		return err
	}

	d, err := state.Decode(key, v.Items[0].Data)
	if err != nil {
		return err
	}

	presume := func(_ context.Context, stored snapshot.Snapshot) (snapshot.Run, error) {
		return stored.PresumedRun(), nil
	}
	return c.sweeper(d, c.store.Moment(v)).cleanSnapshots(ctx, names, presume)
}

// SnapshotExpired reports whether a stored snapshot of a job's output is too old or belongs to a
// removed key. Readers should ignore such a snapshot even if cleanup has not deleted it yet.
func (c *Cleaner) SnapshotExpired(stored snapshot.Snapshot, d *state.Document, at state.Moment) bool {
	if d.RunsJob(stored.Token, at) {
		return false
	}

	run := stored.PresumedRun()
	if record := d.Log.Find(stored.Token); record != nil {
		run = snapshot.RunOf(*record)
	}
	return d.Gone() || run.Expired(at.Early, c.sweeper(d, at).recordsSince())
}

// runFinder looks up the run that wrote a snapshot. It is used when the run's record is not in the
// key's document.
type runFinder func(context.Context, snapshot.Snapshot) (snapshot.Run, error)

func (s *sweeper) pruneSnapshots(ctx context.Context, names []string) error {
	return s.cleanSnapshots(ctx, names, s.findArchivedRun)
}

// findArchivedRun finds out how the run that wrote an output snapshot ended, which determines how
// long the snapshot is kept. Unless the snapshot is the run's final one, it does not show whether
// the run crashed, so the archived history is searched for the run's record.
func (s *sweeper) findArchivedRun(ctx context.Context, stored snapshot.Snapshot) (snapshot.Run, error) {
	if stored.Final {
		return stored.PresumedRun(), nil
	}

	pages, err := s.store.Timed().Load(ctx, storage.PageNames(s.d)...)
	for _, record := range slices.Backward(archive.Records(pages.Items)) {
		if record.Token == stored.Token {
			return snapshot.RunOf(record), err
		}
	}
	return stored.PresumedRun(), err
}

func (s *sweeper) cleanSnapshots(ctx context.Context, names []string, findRun runFinder) error {
	if s.d.Gone() {
		return s.delete(ctx, names)
	}

	var finished []snapshot.Run
	var unrecorded, obsolete []string
	for _, name := range names {
		token := numberIn(name)

		switch record := s.d.Log.Find(token); {
		case s.d.RunsJob(token, s.at):
		case record != nil:
			finished = append(finished, snapshot.RunOf(*record))
		default:
			unrecorded = append(unrecorded, name)
		}
	}

	v, err := s.store.Timed().Load(ctx, unrecorded[:min(len(unrecorded), s.limit)]...)
	if err != nil {
		return err
	}

	for _, item := range slices.DeleteFunc(v.Items, func(item backends.Item) bool { return item.Version == "" }) {
		stored := snapshot.Decode(item.Data)
		if stored == nil || stored.Token != numberIn(item.Name) {
			obsolete = append(obsolete, item.Name)
			continue
		}

		run, err := findRun(ctx, *stored)
		if err != nil {
			return err
		}
		finished = append(finished, run)
	}

	for _, token := range snapshot.Obsolete(finished, s.at.Early, s.recordsSince()) {
		obsolete = append(obsolete, storage.SnapshotName(s.d.Key, token))
	}
	return s.delete(ctx, obsolete)
}
