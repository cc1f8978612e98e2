package cleanup

import (
	"context"
	"path"
	"slices"
	"strconv"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/lease/internal/state"
	"github.com/lockrun/lockrun/lease/internal/storage"
)

// directory describes how to clean up one kind of per-key document.
type directory struct {
	kind storage.Kind
	due  due

	// clean receives a sorted list of document names and deletes the documents that are obsolete.
	//
	// If the key no longer exists, clean may delete all of them. This is safe even if a run recreates the key
	// concurrently, because the names were listed before the key was found missing and so cannot include that run's
	// documents.
	clean func(s *sweeper, ctx context.Context, names []string) error

	// step lists and cleans one batch of a directory that is too large for a single run. It is nil if the directory can
	// be listed in full.
	step func(s *sweeper, ctx context.Context) error
}

// due specifies how often a directory is included in the cleanup that follows a run.
type due int

const (
	rarely     due = iota // only during a full cleanup
	ifGone                // never during a run; only in forget and prune
	ifArchived            // if the key has archived run ids
	eachTime
)

var refusalDirectory = directory{kind: storage.Refusals, due: eachTime, clean: (*sweeper).cleanRefusals}

// directories lists the kinds of per-key documents in cleanup order.
var directories = []directory{
	refusalDirectory,
	{kind: storage.Ticks, due: ifArchived, clean: (*sweeper).cleanTicks},
	{kind: storage.RunStates, due: ifArchived, clean: (*sweeper).cleanRunStates, step: (*sweeper).stepThroughRunStates},
	{kind: storage.Outputs, clean: deleteUnless((*sweeper).needsOutput)},
	{kind: storage.Snapshots, due: ifGone, clean: (*sweeper).pruneSnapshots},
	{kind: storage.Pages, clean: deleteUnless((*sweeper).needsPage)},
	{kind: storage.Rosters, due: ifGone, clean: deleteUnless((*sweeper).needsRoster)},
	{kind: storage.Stops, clean: deleteUnless((*sweeper).needsStop)},
	{kind: storage.QueueEntries, clean: (*sweeper).cleanQueueEntries},
	{kind: storage.OldQueueEntries, clean: (*sweeper).cleanQueueEntries},
}

// sweep lists and cleans one of the key's directories, within the work limit of a single run.
func (s *sweeper) sweep(ctx context.Context, f directory) error {
	if f.step != nil {
		return f.step(s, ctx)
	}

	names, err := s.store.List(ctx, f.kind.Dir(s.d.Key))
	if err != nil {
		return err
	}

	slices.Sort(names)
	return f.clean(s, ctx, names)
}

// deleteUnless returns a cleanup function that deletes the documents for which needs returns false, or all of them if
// the key no longer exists.
func deleteUnless(needs func(s *sweeper, name string) bool) func(*sweeper, context.Context, []string) error {
	return func(s *sweeper, ctx context.Context, names []string) error {
		needed := func(name string) bool { return !s.d.Gone() && needs(s, name) }
		return s.delete(ctx, slices.DeleteFunc(slices.Clone(names), needed))
	}
}

func (s *sweeper) needsPage(name string) bool { return numberIn(name) >= int64(s.d.Log.First) }

// needsStop reports whether cleanup must keep the named stop request, because the lease that it targets may still be
// live. A lease with a fencing token above s.d.Token is assumed to be live, because it was granted after cleanup read
// the key's document.
func (s *sweeper) needsStop(name string) bool {
	token := numberIn(name)
	return token > s.d.Token || s.d.FindSlot(func(l *state.Slot) bool { return l.Token == token && l.Live(s.at) }) != nil
}

// needsOutput reports whether the named saved output must be kept. Retention counts from the end of a run, but the name
// contains only the start time, so the output is also kept if an unexpired record refers to it.
func (s *sweeper) needsOutput(name string) bool {
	refers := func(r backends.Record) bool { return r.Output == name && !state.Expired(r, s.retention, s.at) }
	return path.Base(name) >= storage.TimeName(s.recordsSince()) || s.d.Log.Newest(refers) != nil
}

func numberIn(name string) int64 {
	n, _ := strconv.ParseInt(path.Base(name), 10, 64)
	return n
}

// cleanQueueEntries deletes the queue entries of dead waiters.
func (s *sweeper) cleanQueueEntries(ctx context.Context, names []string) error {
	v, err := s.store.Timed().Load(ctx, names[:min(len(names), s.limit)]...)
	if err != nil {
		return err
	}
	return s.delete(ctx, state.Abandoned(state.ParseQueueEntries(v.Items), s.at.Early))
}
