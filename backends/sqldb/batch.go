package sqldb

import (
	"context"
	"crypto/rand"
	"strings"

	"github.com/lockrun/lockrun/backends"
)

// SwapAll writes, in one request, each document whose version is still that of its item. It does
// not report which writes took effect. Separate requests would wait for the pool's few connections.
func (s *Store) SwapAll(ctx context.Context, items []backends.Item) error {
	statements := make([]string, len(items))
	for i, it := range items {
		text := update + s.notifying("''")
		if it.Version == "" {
			text = insert + s.ifAbsent + s.notifying("''")
		}
		statements[i] = s.inlined(text, []string{it.Name, rand.Text(), string(it.Data), "", it.Version})
	}

	_, err := s.send(ctx, s.begin+strings.Join(statements, "; "))
	if codeOf(err) == noUniqueIndex { // only Swap can write to such a table
		return nil
	}
	return s.fail(ctx, err)
}
