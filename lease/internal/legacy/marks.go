package legacy

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"path"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/lease/internal/archive"
	"github.com/lockrun/lockrun/lease/internal/state"
	"github.com/lockrun/lockrun/lease/internal/storage"
)

// RestoreCopied marks r.RunID as done in d if the history contains a success record for it that was
// copied from another store. Older versions of lockrun copied such records without marking the run
// id as done.
//
// For a scheduled run, RestoreCopied skips the older history pages, because any record of the
// current tick is recent.
func (g *Gate) RestoreCopied(ctx context.Context, d *state.Document, r backends.Request, at state.Moment) error {
	if _, known := d.Runs[r.RunID]; known || r.RunID == "" {
		return nil
	}

	copied := func(rec backends.Record) bool { return rec.Backend != "" }
	if d.Log.Newest(copied) == nil {
		return nil
	}

	all := state.ParsePage([]byte(strings.Join(d.Log.Recent, "\n")))
	if d.Log.LastSuccess != nil {
		all = append(all, *d.Log.LastSuccess)
	}

	if r.Schedule == "" {
		d.Log.NoteUnmarked()
		end := min(*d.Log.Unmarked, d.Log.Next)
		pages, err := g.store.Load(ctx, storage.PageRange(d.Key, max(d.Log.First, end-storage.MaxLoad), end)...)
		if err != nil {
			return err
		}
		all = append(all, archive.Records(pages.Items)...)
	}

	for _, rec := range all {
		runState := state.RunState{Rev: d.Rev, At: rec.EndedAt, Done: rec.EndedAt, Schedule: rec.Schedule, Zone: rec.Zone}
		if copied(rec) && rec.RunID == r.RunID && rec.Outcome == backends.Succeeded && d.Retains(runState, d.Retention(g.store.Settings), at) {
			d.RestoreRunState(r.RunID, runState)
		}
	}
	return nil
}

// InferTick returns the run id of the tick that an archived run state belongs to. Older versions of
// lockrun stored only a hash of the tick, as the last element of the document's name.
//
// Most runs end soon after their tick, so InferTick hashes each whole minute, going backwards from
// runState.At. If no hash matches, found is false. The state then cannot be compacted with other
// ticks, and is kept until it expires.
func InferTick(name string, runState state.RunState) (id string, found bool) {
	want, _ := hex.DecodeString(path.Base(name))
	tick := runState.At.UTC().Truncate(time.Minute).Add(time.Minute)

	var text []byte
	for range state.LatestEnd / time.Minute {
		text = tick.AppendFormat(text[:0], time.RFC3339)
		if sum := sha256.Sum256(text); bytes.Equal(sum[:], want) {
			return string(text), true
		}
		tick = tick.Add(-time.Minute)
	}
	return "", false
}

// HasCopiedSuccess reports whether the key's last success record was copied from another store, has
// a run id, and is newer than since. RestoreCopied treats such a run id as done.
func HasCopiedSuccess(d *state.Document, since time.Time) bool {
	lastSuccess := d.Log.LastSuccess
	return lastSuccess != nil && lastSuccess.Backend != "" && lastSuccess.RunID != "" && lastSuccess.EndedAt.After(since)
}
