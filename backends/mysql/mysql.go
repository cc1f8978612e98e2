// Package mysql opens a backend on MySQL or MariaDB.
//
// Deprecated: Pass the store of sqldb.Open to lease.New.
package mysql

import (
	"context"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/sqldb"
	"github.com/lockrun/lockrun/lease"
)

// Open returns a backend for the MySQL or MariaDB server in u, without using the network. It uses
// o.Password if the URL has no password.
//
// Deprecated: Pass the store of sqldb.Open to lease.New.
func Open(_ context.Context, u *backends.URL, o backends.Options) (backends.Backend, error) {
	withPassword := *u
	if !u.HasPassword && u.Password == "" {
		withPassword.Password = o.Password
	}

	store, err := sqldb.Open(&withPassword, o)
	if err != nil {
		return nil, err
	}
	return lease.New(store, o), nil
}
