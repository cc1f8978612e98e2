package snapshot

import (
	"context"
	"time"

	"github.com/lockrun/lockrun/internal/storekit/besteffort"
	"github.com/lockrun/lockrun/internal/storekit/retry"
	"github.com/lockrun/lockrun/internal/sys/panics"
)

const (
	minInterval = 10 * time.Second
	maxInterval = 5 * time.Minute
)

// Lease schedules snapshots between renewals, because some store clients serve one request at a
// time.
type Lease interface {
	// AwaitIdle waits until a request can be sent without delaying a renewal, and returns the
	// timeout for that request. It returns false if ctx or the lease ends first.
	AwaitIdle(ctx context.Context) (timeout time.Duration, ok bool)
}

// Writer stores the snapshots of one run, one at a time. Set its fields, and then call Start, Stop
// and Finish in that order.
type Writer struct {
	Store Store
	Lease Lease
	Run   Snapshot // identifies the run; the writer fills in CapturedAt, Final and Output

	Age     func() time.Duration // the time since Run.StartedAt
	Output  func() string        // the end of the output so far
	OnError func(error)          // reports a failed periodic snapshot

	// KeepsOldVersions means that every write takes up space on the server, so the writer always
	// uses the longest interval.
	KeepsOldVersions bool

	cancel  context.CancelFunc
	stopped chan struct{} // closed when the periodic writes have ended, which hands the fields below over to Finish

	version string // the document's version, as last confirmed by the store
	saved   string // the output in that version
	trimmed bool
}

// Start begins the periodic snapshots.
func (w *Writer) Start() {
	ctx, cancel := context.WithCancel(besteffort.Mark(context.Background()))
	w.cancel, w.stopped = cancel, make(chan struct{})

	go func() {
		defer close(w.stopped)
		defer panics.Catch(w.OnError)

		for retry.Sleep(ctx, w.interval()) {
			if err := w.saveIfChanged(ctx); err != nil && ctx.Err() == nil {
				w.OnError(err)
			}
		}
	}()
}

// Stop ends the periodic snapshots. It abandons a write in flight and does not wait for it.
func (w *Writer) Stop() { w.cancel() }

// Finish stores the final snapshot if the job succeeded, and deletes the key's obsolete snapshots.
// Call it after the release.
func (w *Writer) Finish(ctx context.Context, succeeded bool, output string) error {
	ctx = besteffort.Mark(ctx)

	select {
	case <-w.stopped:
	case <-ctx.Done():
		return ctx.Err()
	}

	if succeeded {
		final := w.snapshot(output)
		final.Final = true

		if err := w.save(ctx, final); err != nil {
			return err
		}
	}
	return w.Store.TrimSnapshots(ctx, w.Run.Key)
}

func (w *Writer) interval() time.Duration {
	if w.KeepsOldVersions {
		return maxInterval
	}
	return min(max(w.Age()/10, minInterval), maxInterval)
}

func (w *Writer) snapshot(output string) Snapshot {
	s := w.Run
	s.CapturedAt, s.Output = s.StartedAt.Add(w.Age()), output
	return s
}

func (w *Writer) saveIfChanged(ctx context.Context) error {
	// Capture before waiting for the lease, because a slow read of a log file could outlast the gap
	// between two renewals.
	s := w.snapshot(w.Output())
	if s.Output == w.saved || s.Output == "" {
		return nil
	}

	err := w.betweenRenewals(ctx, func(ctx context.Context) error { return w.save(ctx, s) })
	if err != nil || w.trimmed {
		return err
	}

	// A job that always crashes never reaches Finish, so its snapshots would otherwise accumulate.
	w.trimmed = true
	return w.betweenRenewals(ctx, func(ctx context.Context) error { return w.Store.TrimSnapshots(ctx, s.Key) })
}

func (w *Writer) betweenRenewals(ctx context.Context, send func(context.Context) error) error {
	timeout, ok := w.Lease.AwaitIdle(ctx)
	if !ok {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	return send(ctx)
}

func (w *Writer) save(ctx context.Context, s Snapshot) error {
	version, err := w.Store.SaveSnapshot(ctx, s, w.version)
	if err == nil {
		w.version, w.saved = version, s.Output
	}
	return err
}
