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
	"github.com/lockrun/lockrun/lease/internal/state"
	"github.com/lockrun/lockrun/lease/internal/storage"
)

// Marks copies the ticks of a schedule into ranges, and other run ids into documents of their own. It returns the ids that
// are certainly archived, also with an error.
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
	err = backends.Each(len(others), func(i int) error {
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

// errTombstone means that a mark has to stay in the key's document for now, see storage.IsTombstone.
var errTombstone = errors.New("its name is about to be deleted")

// writeRunState writes what is known about a run id, unless something newer is there.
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

// ErrTicksFull means that ticks need documents of their own. A schedule of seconds can come to that if many runs fail.
var ErrTicksFull = errors.New("the ranges of ticks do not fit into their document")

// Ticks adds marks to the ranges. Their ids must be ticks.
//
// It returns ErrTicksFull if the ranges cannot take them, and the caller has to keep them elsewhere. That includes a
// tombstone. An older release has emptied that document and is about to delete it, whatever its version. Ticks that were
// added now would go with it, after they had left the key's document.
func Ticks(ctx context.Context, store *storage.Client, d *state.Document, runStates map[string]state.RunState) error {
	byName := map[string][]time.Time{}
	for id := range runStates {
		tick, _ := state.TickOf(id)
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

// EraseRunState takes a run id out of one of the documents of storage.ArchiveNames.
func EraseRunState(ctx context.Context, store *storage.Client, name, id string, blank state.RunState) error {
	return store.Edit(ctx, name, func(it backends.Item) ([]byte, error) {
		if _, found := storage.ArchivedRunState(it, id); !found {
			return it.Data, nil
		}
		if !storage.Ticks.Has(name) {
			return state.Marshal(blank), nil
		}

		tick, _ := state.TickOf(id)
		lines := state.ParseTicks(it.Data)
		lines.Erase(tick)
		return lines.Encode(), nil
	})
}
