// Package reopen lets a backend open a second instance of its store. The second instance shares no
// connection, pool or request queue with the first, so it reaches the server even if every existing
// connection has died silently.
package reopen

import (
	"errors"
	"reflect"
	"slices"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/storekit/secret"
)

// Func opens another instance of a store. The caller closes it.
type Func func() (backends.Store, error)

// registered lists the types of the stores that can be reopened. It is written only during package
// initialisation.
var registered []reflect.Type

// Register declares that stores of the exact type S can be reopened. Each of lockrun's network
// stores calls it from an init function, so that a program links only the stores that it imports.
//
// backends.OpenFunc does not guarantee that a program's own driver can be called twice, or that
// closing one of its stores leaves the other usable. A marker method would not exclude such a
// driver, because a wrapper that embeds a store inherits the store's methods.
func Register[S backends.Store]() { registered = append(registered, reflect.TypeFor[S]()) }

// Open opens a store, and returns the Func that opens it again. The Func is nil unless the store's
// type was passed to [Register].
func Open(driver backends.OpenFunc, u *backends.URL, o backends.Options) (backends.Store, Func, error) {
	secret.ShareLogins(u)

	store, err := driver(u, o)
	if err != nil || !slices.Contains(registered, reflect.TypeOf(store)) {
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

// Enable passes open to b, which must be an unused result of lease.New, and returns b. open may be
// nil.
func Enable(b backends.Backend, open Func) backends.Backend {
	b.(interface{ SetReopen(Func) }).SetReopen(open)
	return b
}
