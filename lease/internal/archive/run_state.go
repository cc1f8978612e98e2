package archive

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/schedule"
	"github.com/lockrun/lockrun/internal/storekit/parallel"
	"github.com/lockrun/lockrun/lease/internal/state"
	"github.com/lockrun/lockrun/lease/internal/storage"
)

// RunStates copies the state of the given run ids from d to the archive. Ticks are stored together
// as ranges, and every other run id gets its own document. Even after an error, it returns the ids
// that are known to be archived.
func RunStates(ctx context.Context, store *storage.Client, d *state.Document, ids []string, at state.Moment) ([]string, error) {
	ticks, schedules := map[string]state.RunState{}, d.Schedules()
	var others []string
	for _, id := range ids {
		if schedules.Foldable(id, d.Runs[id], at) {
			ticks[id] = d.Runs[id]
		} else {
			others = append(others, id)
		}
	}

	err := Ticks(ctx, store, d, ticks)
	if errors.Is(err, ErrTicksFull) {
		others = ids
	} else if err != nil {
		return nil, err
	}

	var failed sync.Map
	err = parallel.Each(len(others), func(i int) error {
		id := others[i]
		err := writeRunState(ctx, store, storage.RunStateNames(d.Key, id, at.Now, at.Now)[0], d.Runs[id])
		if err != nil {
			failed.Store(id, true)
		}
		if errors.Is(err, errTombstone) {
			return nil
		}
		return err
	})

	return slices.DeleteFunc(slices.Clone(ids), func(id string) bool {
		_, missing := failed.Load(id)
		return missing
	}), err
}

// errTombstone means that a run id cannot be archived yet, because its archive document is being
// deleted; see storage.IsTombstone.
var errTombstone = errors.New("the archive document is being deleted")

// writeRunState writes r to the named archive document, unless that already has the same or a newer
// revision.
func writeRunState(ctx context.Context, store *storage.Client, name string, r state.RunState) error {
	ctx, cancel := context.WithTimeout(ctx, store.Timeouts.Request)
	defer cancel()

	data := state.MarshalPreserving(&r)
	v, err := store.Write(ctx, name, "", data)
	for errors.Is(err, backends.ErrConflict) {
		if storage.IsTombstone(v.Items[0]) {
			return errTombstone
		}

		var is state.RunState
		if err := json.Unmarshal(v.Items[0].Data, &is); err != nil || is.Rev >= r.Rev {
			return err
		}
		v, err = store.Write(ctx, name, v.Items[0].Version, data)
	}
	return err
}

// ErrTicksFull means that the archive document shared by many ticks is full, so each new tick needs
// a document of its own. This can happen if a job runs every few seconds and often fails.
var ErrTicksFull = errors.New("the list of past scheduled runs is too large to store in one document")

// Ticks archives the states of scheduled runs as compact ranges. Every key of runStates must be a
// tick (a scheduled time).
//
// Ticks returns ErrTicksFull if an archive document is full, and the caller must then store the
// states elsewhere. It also returns ErrTicksFull if the document is a tombstone that an early
// release left (see storage.IsTombstone).
func Ticks(ctx context.Context, store *storage.Client, d *state.Document, runStates map[string]state.RunState) error {
	byName := map[string][]time.Time{}
	for id := range runStates {
		tick, _ := schedule.ParseTick(id)
		name := storage.TicksName(d.Key, tick)
		byName[name] = append(byName[name], tick)
	}

	for _, name := range slices.Sorted(maps.Keys(byName)) {
		ticks := byName[name]
		err := store.Edit(ctx, name, func(it backends.Item) ([]byte, error) {
			lines := state.ParseTicks(it.Data)
			for _, tick := range ticks {
				lines.Add(tick, runStates[tick.Format(time.RFC3339)], d.Forgot)
			}

			data := lines.Encode()
			if len(data) > state.TicksBytes || storage.IsTombstone(it) {
				return nil, ErrTicksFull
			}
			return data, nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// EraseRunState erases the state of a run id from the named archive document, which must be one of
// storage.ArchiveNames. A document that is dedicated to this run id is overwritten with `blank`.
func EraseRunState(ctx context.Context, store *storage.Client, name, id string, blank state.RunState) error {
	return store.Edit(ctx, name, func(it backends.Item) ([]byte, error) {
		if _, found := storage.ArchivedRunState(it, id); !found {
			return it.Data, nil
		}
		if !storage.Ticks.Has(name) {
			return state.Marshal(blank), nil
		}

		tick, _ := schedule.ParseTick(id)
		lines := state.ParseTicks(it.Data)
		lines.Erase(tick)
		return lines.Encode(), nil
	})
}
