package terminal

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/survey"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/core/health"
	"github.com/lockrun/lockrun/internal/schedule"
)

// runFilter selects the records of one run id for --run-id. An empty id selects all records.
type runFilter struct {
	id    string    // as the user wrote it
	tick  time.Time // zero if id is not a time
	exact bool      // id does not stand for the run id of tick
}

func newRunFilter(id string) *runFilter {
	tick, isTime := schedule.ParseTime(id)
	return &runFilter{id: id, tick: tick.Truncate(time.Second), exact: !isTime}
}

func (f *runFilter) matches(id string) bool {
	return f.id == "" || id == f.id || (!f.exact && id == schedule.RunID(f.tick))
}

// apply returns the records that match, with a range of missed ticks reduced to the matching tick.
// It modifies records in place.
//
// To a store, each spelling of a time is a different run id. Once f has seen a record with the
// user's spelling, it therefore matches no other.
func (f *runFilter) apply(records []backends.Record) []backends.Record {
	for i := range records {
		records[i] = core.OnlyTick(records[i], f.tick)
		f.exact = f.exact || records[i].RunID == f.id
	}
	return slices.DeleteFunc(records, func(r backends.Record) bool { return !f.matches(r.RunID) })
}

// read returns the matching records of key with any outcome, newest first. It reads the key's whole
// history, because a tick can be marked before its time, and can run long after it.
func (f *runFilter) read(ctx context.Context, from survey.Source, key string, sel core.Selection) ([]backends.Record, error) {
	all, err := survey.Collect(from.Records(ctx, backends.Query{Key: key, Notes: true}, sel))
	return f.apply(all), err
}

// history returns the records that lockrun history shows for the run id. It applies q last, and
// prints a message if no record remains.
func (f *runFilter) history(ctx context.Context, from survey.Source, cfg *config.Config, q backends.Query, printer Printer) ([]backends.Record, error) {
	all, err := f.read(ctx, from, q.Key, core.Selection{Outputs: cfg.JSON})
	if err != nil {
		return nil, err
	}

	shown := slices.Clone(all)
	if hidesDone(cfg) {
		shown = slices.DeleteFunc(shown, func(r backends.Record) bool { return r.Outcome == backends.Done && !isRepeat(&r, all) })
		q.Outcomes = config.AllOutcomes
	}
	if shown = q.Select(shown); len(shown) == 0 {
		text := f.describe(from, q.Key, all)
		if len(all) == 0 {
			text += "; a run in progress is not listed until it ends"
		}
		printer.Warn("%s", text)
	}
	return shown, nil
}

// describe says what the history has of the run id, given the result of read, when none of that is
// printed. It names the store, because that may be the wrong one.
func (f *runFilter) describe(from survey.Source, key string, all []backends.Record) string {
	if len(all) == 0 {
		return fmt.Sprintf("the history of %q in %s has no run id %q", key, from.Name(), f.id)
	}

	var outcomes []string
	for _, r := range all {
		if name := string(r.Outcome); health.IsMark(&r) {
			outcomes = append(outcomes, name+" (marked as done)")
		} else {
			outcomes = append(outcomes, name)
		}
	}
	slices.Sort(outcomes)

	return fmt.Sprintf("no matching runs in %s; the entries of the run id %q are: %s", from.Name(), f.id, strings.Join(slices.Compact(outcomes), ", "))
}
