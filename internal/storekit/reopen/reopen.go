// Package reopen lets a backend open a second instance of its store. The second instance shares no connection, pool or
// request queue with the first, so it reaches the server even if every existing connection has died silently.
package reopen

import (
	"errors"
	"reflect"
	"strings"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/storekit/secret"
)

// Func opens another instance of a store. The caller closes it.
type Func func() (backends.Store, error)

// Open opens a store, and returns the Func that opens it again. The Func is nil unless the store is one of lockrun's
// network stores.
func Open(driver backends.OpenFunc, u *backends.URL, o backends.Options) (backends.Store, Func, error) {
	secret.ShareLogins(u)

	store, err := driver(u, o)
	if err != nil || !isNetworkStore(store) {
		return store, nil, err
	}

	o.Connections = 1
	return store, func() (backends.Store, error) {
		again, err := driver(u, o)
		if again == store {
			return nil, errors.New("the driver returned the store that is already open")
		}
		return again, err
	}, nil
}

// isNetworkStore goes by the store's package, because backends.OpenFunc does not guarantee that a program's own driver can
// be called twice, or that closing one of its stores leaves the other usable.
func isNetworkStore(store backends.Store) bool {
	t := reflect.TypeOf(store)
	if t == nil || t.Kind() != reflect.Pointer {
		return false
	}

	name, builtIn := strings.CutPrefix(t.Elem().PkgPath(), reflect.TypeFor[backends.URL]().PkgPath()+"/")
	return builtIn && name != "sqlite" && name != "memory"
}

// Enable passes open to b, which must be an unused result of lease.New, and returns b. open may be nil.
func Enable(b backends.Backend, open Func) backends.Backend {
	b.(interface{ SetReopen(Func) }).SetReopen(open)
	return b
}
