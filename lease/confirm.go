package lease

import (
	"context"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/storekit/replication"
	"github.com/lockrun/lockrun/lease/internal/storage"
)

// confirmFound returns the result of a storage.Decision which finds that the key's document already
// contains rec, the record that it was about to add. ctx must derive from replication.Track.
//
// If rec is a run id's success and a failover could still lose it, confirmFound returns nil, so
// that the document is rewritten and the caller succeeds only once that write is acknowledged. The
// write is conditional on the version that showed rec. It therefore conflicts on a new primary that
// lacks rec, and the next decision adds the record again.
//
// Other results are believed, because losing them cannot repeat work that has succeeded.
func confirmFound(ctx context.Context, rec *backends.Record) error {
	if rec.Outcome == backends.Succeeded && rec.RunID != "" && replication.NeedsRewrite(ctx) {
		return nil
	}
	return storage.ErrUnchanged
}
