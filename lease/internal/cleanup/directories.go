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

// folder says how a key's documents of one kind are cleaned.
type directory struct {
	kind storage.Kind
	due  due

	// clean gets sorted names. If the key is gone, they were listed before that was seen, so none is of a later run.
	clean func(s *sweeper, ctx context.Context, names []string) error

	// step lists and cleans a part of a folder that is too large for one run. nil: it can be listed whole.
	step func(s *sweeper, ctx context.Context) error
}

// due says when a run that compacts the key's document also cleans a folder.
type due int

const (
	rarely     due = iota // only when it cleans all of them
	ifGone                // never: only forget and prune do
	ifArchived            // if the key has archived marks
	eachTime
)

var refusalDirectory = directory{kind: storage.Refusals, due: eachTime, clean: (*sweeper).cleanRefusals}

// folders are the kinds of documents that belong to a key, in the order in which they are cleaned.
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

// sweep lists one of the key's folders and cleans it, as far as one run should.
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

// deleteUnless cleans a folder whose names alone tell what is needed. A key that is gone needs nothing.
func deleteUnless(needs func(s *sweeper, name string) bool) func(*sweeper, context.Context, []string) error {
	return func(s *sweeper, ctx context.Context, names []string) error {
		needed := func(name string) bool { return !s.d.Gone() && needs(s, name) }
		return s.delete(ctx, slices.DeleteFunc(slices.Clone(names), needed))
	}
}

func (s *sweeper) needsPage(name string) bool { return numberIn(name) >= int64(s.d.Log.First) }

// needsStop also spares a request for a token that was granted after the key's document was read.
func (s *sweeper) needsStop(name string) bool {
	token := numberIn(name)
	return token > s.d.Token || s.d.FindSlot(func(l *state.Slot) bool { return l.Token == token && l.Live(s.at) }) != nil
}

// needsOutput looks at the records too: an output is named by the start of its run, which may have been long.
func (s *sweeper) needsOutput(name string) bool {
	refers := func(r backends.Record) bool { return r.Output == name && !state.Expired(r, s.retention, s.at) }
	return path.Base(name) >= storage.TimeName(s.recordsSince()) || s.d.Log.Newest(refers) != nil
}

func numberIn(name string) int64 {
	n, _ := strconv.ParseInt(path.Base(name), 10, 64)
	return n
}

// cleanQueueEntries removes the places of waiters that have died.
func (s *sweeper) cleanQueueEntries(ctx context.Context, names []string) error {
	v, err := s.store.Timed().Load(ctx, names[:min(len(names), s.limit)]...)
	if err != nil {
		return err
	}
	return s.delete(ctx, state.Abandoned(state.ParseQueueEntries(v.Items), s.at.Early))
}
