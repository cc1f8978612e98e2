package backends

import "context"

// What a Backend or a Lease may offer besides its own methods. Those of package lease offer all of it.

// Prober tells how a request would be answered.
type Prober interface {
	// Probe returns the refusal that Acquire would return now, or nil. It does not write.
	Probe(ctx context.Context, r Request) error
}

// Stopper asks holders to stop their jobs.
type Stopper interface {
	// RequestStop asks the holder of this token to stop, or all holders for token 0. It returns them, also those that are not
	// Stoppable, or ErrNotHeld if no job runs. Each keeps its lease until it releases it. reason goes into their records.
	RequestStop(ctx context.Context, key string, token int64, reason string) ([]State, error)
}

// Stoppable is a Lease whose holder can be asked to stop.
type Stoppable interface {
	// AwaitStop returns the reason of a request to stop, or ctx's error. It keeps looking through an outage.
	AwaitStop(ctx context.Context) (reason string, err error)
}

// BulkResumer ends the pauses that were set for many keys at once.
type BulkResumer interface {
	// ResumeBulk is Resume for a pause with Bulk set. For any other it returns ErrNotHeld.
	ResumeBulk(ctx context.Context, key string) error
}
