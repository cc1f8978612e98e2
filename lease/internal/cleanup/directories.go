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

// directory describes how to clean up a key's documents of one kind, such as its history pages. The
// documents share a name prefix, like files in a directory.
type directory struct {
	kind storage.Kind
	due  due

	// clean receives a sorted list of document names and deletes the documents that are obsolete.
	//
	// If the key no longer exists, clean may delete every listed document. The list was made before
	// the key was found to be missing, so it cannot contain the documents of a run that has
	// recreated the key since.
	clean func(s *sweeper, ctx context.Context, names []string) error

	// step is set for a directory that can hold too many documents to list in full. Each call lists
	// and cleans one batch of them.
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

// directories lists the directories that hold a key's documents, in the order in which they are
// cleaned.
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

// deleteUnless returns a cleanup function that keeps a document only if its key still exists and
// the callback `needs` returns true. The function deletes all other documents that it is given.
func deleteUnless(needs func(s *sweeper, name string) bool) func(*sweeper, context.Context, []string) error {
	return func(s *sweeper, ctx context.Context, names []string) error {
		needed := func(name string) bool { return !s.d.Gone() && needs(s, name) }
		return s.delete(ctx, slices.DeleteFunc(slices.Clone(names), needed))
	}
}

func (s *sweeper) needsPage(name string) bool { return numberIn(name) >= int64(s.d.Log.First) }

// needsStop reports whether cleanup must keep the named stop request, because the lease that it
// targets may still be live. A lease with a fencing token above s.d.Token is assumed to be live,
// because it was granted after cleanup read the key's document.
func (s *sweeper) needsStop(name string) bool {
	token := numberIn(name)
	isLive := s.d.FindSlot(func(l *state.Slot) bool { return l.Token == token && l.Live(s.at) }) != nil
	return token > s.d.Token || isLive || s.d.RunsJob(token, s.at) // an unlocked job may still be running
}

// needsOutput reports whether the named saved output must be kept because its run ended within the
// retention period. Outputs of early releases have the start time in their names, so for a name
// before that period, needsOutput looks for an unexpired record that refers to the output.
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
