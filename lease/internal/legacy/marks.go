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

// RestoreCopied marks r.RunID as done in d if an older version copied a success record for it to this store without
// doing so. History pages are not read for a scheduled run, because its current tick would be among the recent records.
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

// InferTick recovers the tick of a run state that an older version archived under the hash of its run id. Most runs end
// soon after their tick, so it hashes each preceding minute until one matches. States without a match stay where they
// are until they expire.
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

// HasCopiedSuccess reports whether the key's last success is one that RestoreCopied would find, and ended after since.
func HasCopiedSuccess(d *state.Document, since time.Time) bool {
	lastSuccess := d.Log.LastSuccess
	return lastSuccess != nil && lastSuccess.Backend != "" && lastSuccess.RunID != "" && lastSuccess.EndedAt.After(since)
}
