package bucket

import (
	"context"

	"github.com/lockrun/lockrun/backends"
)

// Put creates an object as another program would.
func Put(ctx context.Context, store backends.Store, name, text string) error {
	s := store.(*Store)
	_, err := s.send(ctx, s.put(s, s.prefix+name, "", []byte(text)))
	return err
}

// AsVendor makes the store treat its server as the cloud vendor's own service.
func AsVendor(store backends.Store) { store.(*Store).vendor = true }
