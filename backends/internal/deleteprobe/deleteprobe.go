// Package deleteprobe tests whether a server honours conditional deletes. Several emulators and
// S3-compatible servers silently ignore the condition, and would delete a lease that has just been
// acquired.
package deleteprobe

import (
	"context"
	"crypto/rand"
	"errors"
	"sync/atomic"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/storekit/documents"
)

// Remover is a backends.Remover that probes the server with a scratch document before its first
// delete.
type Remover struct {
	Store backends.Store

	// Send performs a conditional delete without probing.
	Send func(ctx context.Context, name, version string) error

	Prefix string // name prefix of the scratch document
	Never  string // a version that no document has

	honoured, ignored atomic.Bool
}

// Remove implements backends.Remover.
func (r *Remover) Remove(ctx context.Context, name, version string) error {
	if r.ignored.Load() {
		return errors.ErrUnsupported
	}

	if !r.honoured.Load() {
		err := r.prove(ctx)
		if errors.Is(err, errors.ErrUnsupported) {
			r.ignored.Store(true)
		}
		if err != nil {
			return err
		}
		r.honoured.Store(true)
	}

	if version == "" { // an empty version would make the delete unconditional
		version = r.Never
	}

	return r.Send(ctx, name, version)
}

func (r *Remover) prove(ctx context.Context) (err error) {
	name := r.Prefix + rand.Text()
	defer func() {
		if err != nil {
			_ = r.Store.Delete(ctx, name) // a leftover scratch document is harmless
		}
	}()

	trial, _, err := r.Store.Swap(ctx, name, "", []byte("trial"))
	if err != nil && !errors.Is(err, backends.ErrConflict) { // a retried request conflicts with itself
		return err
	}

	err = r.Send(ctx, name, r.Never)
	if !errors.Is(err, backends.ErrConflict) {
		return unexpected(err)
	}

	err = r.Send(ctx, name, trial.Version)
	if err != nil {
		return unexpected(err)
	}

	// A write based on the version from before the delete must not recreate the document.
	_, _, err = r.Store.Swap(ctx, name, trial.Version, []byte("trial"))
	if !errors.Is(err, backends.ErrConflict) {
		return unexpected(err)
	}

	return nil
}

// unexpected maps a definite but wrong result of the probe to errors.ErrUnsupported. It returns an
// inconclusive error unchanged.
func unexpected(err error) error {
	if err == nil || errors.Is(err, backends.ErrConflict) {
		return errors.ErrUnsupported
	}

	return err
}

// Refused returns the result of a Remove whose condition failed. It returns nil if the document is
// missing, because servers also fail the condition in that case.
func Refused(ctx context.Context, s backends.Store, name string) error {
	found, _, err := documents.Conflict(ctx, s, name)
	if errors.Is(err, backends.ErrConflict) && found.Version == "" {
		return nil
	}

	return err
}
