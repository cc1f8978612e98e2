package run

import (
	"context"
	"errors"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/holder"
	"github.com/lockrun/lockrun/internal/client/storeset"
	"github.com/lockrun/lockrun/internal/full"
)

// A script's run is spread over several processes. The first calls Ask. A later one knows only the key and the token, and
// renews or ends the run with this file.

// RenewScript restarts the script's lease with this token, and returns the TTL. If ttl is 0, that stays as it was.
func (r *Run) RenewScript(store full.Backend, token int64, ttl time.Duration) (time.Duration, error) {
	return holder.RenewDetached(context.Background(), store, r.Spec.Key, token, ttl, r.Spec.options())
}

// ReleaseScript ends the script's lease with this token, and returns how long it was held. store is all of the backends.
func (r *Run) ReleaseScript(store full.Backend, token int64, end backends.End) (time.Duration, error) {
	r.Store = store

	held, err := holder.ReleaseDetached(context.Background(), store, r.Spec.Key, token, end, r.Spec.options())
	if err != nil {
		return 0, err
	}

	if err := r.CopyScriptRecord(token, end.Outcome); err != nil {
		r.Listener.Missed(CopyRecord, err)
	}
	return held, nil
}

// CopyScriptRecord copies the record of a script to the record store, if there is one. Only the lease's store knows how that
// run began.
func (r *Run) CopyScriptRecord(token int64, outcome backends.Outcome) error {
	if r.Stores.One(storeset.Record) == nil {
		return nil
	}

	rec, found := holder.FindRecord(r.Store, r.Spec.Key, token, r.Spec.Timeout(), outcome)
	if !found {
		return errors.New("its record cannot be read from " + r.Store.Name())
	}
	return r.Stores.Copy(context.Background(), rec)
}
