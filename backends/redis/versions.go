package redis

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/lockrun/lockrun/internal/storekit/documents"
)

// versionLength is the length of the version line that documents.Stamp puts before a document's
// data.
const versionLength = 27

// Versions returns the versions of the named documents, in order, and the server's time, without
// fetching the data. It returns [errors.ErrUnsupported] if GETRANGE is denied or unavailable.
func (s *Store) Versions(ctx context.Context, names ...string) (versions []string, now time.Time, err error) {
	if s.noRanges.Load() {
		return nil, now, errors.ErrUnsupported
	}

	var mu sync.Mutex
	found := map[string]string{}
	err = s.byTag(names, func(tag string, names []string) error {
		commands := [][]any{{"TIME"}}
		for _, name := range names {
			commands = append(commands, []any{"GETRANGE", s.at(name), 0, versionLength - 1})
		}

		got, err := s.do(ctx, tag, commands...)
		if denied(err) || refused(err, "unknown command") {
			s.noRanges.Store(true)
			return errors.ErrUnsupported
		}
		if err != nil {
			return err
		}

		mu.Lock()
		defer mu.Unlock()

		for i, name := range names {
			found[name] = versionIn(got[i+1])
		}
		if now.IsZero() {
			now, err = clock(got[0])
		}
		return err
	})

	for _, name := range names {
		versions = append(versions, found[name])
	}
	return versions, now, err
}

// versionIn parses the reply to GETRANGE. A value that lockrun did not write gets a version that
// Load never returns, so it always appears to have changed.
func versionIn(answer any) string {
	line, _ := answer.(string)
	if line == "" {
		return ""
	}

	if version, rest := documents.Unstamp([]byte(line)); len(rest) == 0 {
		return version
	}
	return "\n"
}
