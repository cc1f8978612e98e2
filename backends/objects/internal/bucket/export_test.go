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

// AsVendor makes the store take its server for the vendor's own.
func AsVendor(store backends.Store) { store.(*Store).vendor = true }
