package redis

import (
	"context"
	"errors"
	"slices"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/storekit/documents"
	"github.com/lockrun/lockrun/internal/storekit/parallel"
)

// SwapAll writes, in one pipeline for each node, each document whose version is still that of its
// item. It does not report which writes took effect.
func (s *Store) SwapAll(ctx context.Context, items []backends.Item) error {
	var names []string
	scripts := map[string][]any{}
	for _, it := range items {
		version, stamped := documents.Stamp(it.Data)
		keys, args := s.swapArguments(ctx, it.Version, backends.Item{Name: it.Name, Version: version, Data: it.Data}, stamped)
		names, scripts[it.Name] = append(names, it.Name), slices.Concat([]any{"EVAL", swap, len(keys)}, keys, args)
	}

	err := s.byTag(names, func(tag string, names []string) error {
		commands := make([][]any, len(names))
		for i, name := range names {
			commands[i] = scripts[name]
		}

		_, err := s.do(ctx, tag, commands...)
		return err
	})
	if !refused(err, "") {
		return err
	}

	// Swap avoids some refusals, and explains the others.
	return parallel.Each(len(items), func(i int) error {
		if _, _, err := s.Swap(ctx, items[i].Name, items[i].Version, items[i].Data); !errors.Is(err, backends.ErrConflict) {
			return err
		}
		return nil
	})
}
