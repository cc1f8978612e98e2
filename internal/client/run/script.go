package run

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/holder"
	"github.com/lockrun/lockrun/internal/client/storeset"
	"github.com/lockrun/lockrun/internal/core"
)

// When a script manages its own lease, the run spans several lockrun processes. The first process
// calls Ask. Later processes know only the key and the token, and use the methods in this file to
// renew or release the lease.

// RenewScript renews the script's lease identified by token, and returns its TTL. A ttl of 0 keeps
// the current TTL.
func (r *Run) RenewScript(store core.Backend, token int64, ttl time.Duration) (time.Duration, error) {
	return holder.RenewDetached(context.Background(), store, r.Spec.Key, token, ttl, r.Spec.options())
}

// ReleaseScript releases a lease that a script acquired through an earlier lockrun process, and
// returns how long it was held. token identifies the lease. store must combine all of the job's
// backends. See [holder.ReleaseDetached] for an end without an outcome.
func (r *Run) ReleaseScript(store core.Backend, token int64, end backends.End) (time.Duration, error) {
	r.Store = store

	held, err := holder.ReleaseDetached(context.Background(), store, r.Spec.Key, token, end, r.Spec.options())
	if _, noStatus := errors.AsType[*holder.NoStatusError](err); noStatus {
		end.Outcome = backends.Failed
	} else if err != nil {
		return 0, err
	}

	if err := r.CopyScriptRecord(token, cmp.Or(end.Outcome, backends.Succeeded)); err != nil {
		r.Listener.Missed(CopyRecord, err)
	}
	return held, err
}

// CopyScriptRecord copies a run's record to the --record store, if there is one. It is for scripts
// that manage their own lease: an earlier lockrun process started the run, so the record must first
// be read from r.Store.
func (r *Run) CopyScriptRecord(token int64, outcome backends.Outcome) error {
	if r.Stores.One(storeset.Record) == nil {
		return nil
	}

	rec, found := holder.FindRecord(r.Store, r.Spec.Key, token, r.Spec.Timeout(), outcome)
	if !found {
		return errors.New("cannot read the run's record from " + r.Store.Name())
	}
	return r.Stores.Copy(context.Background(), rec)
}
