package objects

import (
	"context"

	"github.com/lockrun/lockrun/backends"
)

// Put creates an object as another program would.
func Put(ctx context.Context, store backends.Store, name, text string) error {
	s := store.(*Store)
	method, url, header := s.put(s, s.prefix+name, "")
	_, err := s.Do(ctx, method, url, header, []byte(text))
	return err
}
