package commands

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/cli/invocation"
	"github.com/lockrun/lockrun/internal/client/storeset"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/core/health"
	"github.com/lockrun/lockrun/internal/ui"
)

// hintTimeout limits store queries that serve only to suggest a correction.
const hintTimeout = 2 * time.Second

// mayBeMistyped reports whether result could be due to a mistyped key, and the output is likely to
// be read by a person.
func mayBeMistyped(row *config.Command, cfg *config.Config, result error) bool {
	// lockrun done checks for mistyped keys itself.
	namesKeys := !row.PlainArgs && row.Access != config.NoStore && len(cfg.Keys) > 0 && row != doneRow
	forScript := cfg.JSON || cfg.Mine || cfg.Quiet
	takesAnyKey := row == historyRow || row == pauseRow

	return namesKeys && !forScript && (errors.Is(result, invocation.ErrFailed) || (result == nil && takesAnyKey))
}

// hintAtKeys suggests a similar key for each given key that no job has used. It does not affect the
// exit code, because the key may simply be new.
func hintAtKeys(inv *invocation.Invocation) {
	for _, unused := range unusedKeys(inv) {
		if unused.near != "" {
			inv.UI.Warn("%s", unused)
		}
	}
}

// unusedKey is a key with which no job has run. near is a similar key that exists, or "".
type unusedKey struct{ key, near string }

func (k unusedKey) String() string {
	return fmt.Sprintf("no job has run with the key %q; did you mean %q?", k.key, k.near)
}

// unusedKeys returns the given keys that no job has used in the main store. It returns nil if the
// store does not respond within hintTimeout.
func unusedKeys(inv *invocation.Invocation) []unusedKey {
	return invocation.Within(hintTimeout, func(ctx context.Context) (all []unusedKey) {
		set := storeset.New(inv.Stores(inv.Cfg).Main())
		defer set.Close()

		from := storeset.Report{Set: set}
		for e, err := range from.Survey(ctx, core.Selection{Keys: inv.Cfg.Keys}) {
			if err == nil && !wasUsed(e) {
				all = append(all, unusedKey{key: e.Key, near: nearestKey(e.Key, keysLike(ctx, from, e.Key))})
			}
		}
		return all
	})
}

func wasUsed(e *core.Entry) bool {
	isRun := func(r backends.Record) bool { return !health.IsMark(&r) }
	return slices.ContainsFunc(e.Recent, isRun) || len(e.Running()) > 0 || len(e.Ticks) > 0 || len(e.Expected) > 0
}

// keysLike returns used keys that start with the same letter as key, followed by other keys, which
// may be key with a prefix. The number of reads is limited, because a script may query a new key
// repeatedly.
func keysLike(ctx context.Context, from storeset.Report, key string) (keys []string) {
	const most = 500

	first := string([]rune(key)[0])
	for _, prefix := range slices.Compact([]string{first, strings.ToLower(first), ""}) {
		read := 0
		for e, err := range from.Survey(ctx, core.Selection{Prefix: prefix}) {
			if read++; err != nil || read > most {
				break
			}
			if wasUsed(e) {
				keys = append(keys, e.Key)
			}
		}
	}
	return keys
}

// nearestKey returns the known key that the user may have meant, or "". It prefers key with a
// prefix, because a crontab source file shows keys without their prefix.
func nearestKey(key string, known []string) string {
	if i := slices.IndexFunc(known, func(other string) bool { return addsPrefix(other, key) }); i >= 0 {
		return known[i]
	}
	if near := ui.Nearest(key, known); near != "" {
		return near
	}

	for _, other := range known {
		bare := other[strings.LastIndexByte(other, '/')+1:]
		if addsPrefix(key, other) || (!strings.Contains(key, "/") && ui.Nearest(key, []string{bare}) != "") {
			return other
		}
	}
	return ""
}

// addsPrefix reports whether long is short with a prefix, like shop/ or shop:.
func addsPrefix(long, short string) bool {
	prefix, found := strings.CutSuffix(long, short)
	return found && strings.TrimRight(prefix, "/:.-_") != prefix
}
