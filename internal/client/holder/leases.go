package holder

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync/atomic"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/boottime"
	"github.com/lockrun/lockrun/internal/full"
	"github.com/lockrun/lockrun/internal/panics"
)

// leases is a composite lease with one part per store or per key. If any part is lost, the whole lease is lost.
type leases struct {
	all        []heldIn
	concurrent bool  // the parts may be contacted concurrently, in any order
	gone       error // set if a part of a script's lease was already lost when Attach looked for it

	// checked is set after the first try to release the lease has tested each part with a renewal. Retries must skip that
	// test, because a part that is already released would appear to be lost.
	checked   atomic.Bool
	goneParts atomic.Pointer[[]int] // the indexes of the lost parts, cached by findGone
}

// heldIn is one part of a composite lease.
type heldIn struct {
	full.Lease
	store string // the store's name; "" if all parts are in the same stores
}

// attach adds one part to a script's lease. err is the result of looking up that part. ErrLost is saved instead of returned,
// because a release must still free the remaining parts.
func (l *leases) attach(part heldIn, err error) error {
	switch {
	case err == nil:
		l.all = append(l.all, part)
	case errors.Is(err, backends.ErrLost):
		l.gone = err
	default:
		return err
	}
	return nil
}

// on adds the store's name to ErrLost.
func (h heldIn) on(err error) error {
	if errors.Is(err, backends.ErrLost) && h.store != "" {
		return fmt.Errorf("%w (on %s)", err, h.store)
	}
	return err
}

// Grant returns the first part's grant, combined with the largest clock drift and any warning from the other parts.
func (l *leases) Grant() backends.Grant {
	grant := l.all[0].Grant()
	for _, h := range l.all[1:] {
		other := h.Grant()
		grant.Drift = max(grant.Drift, other.Drift)
		grant.Warning = cmp.Or(grant.Warning, other.Warning)
		if other.LastZone != "" && other.LastZone != l.Request().Zone {
			grant.LastZone = other.LastZone
		}
	}

	return grant
}

// Request returns the request of the first part.
func (l *leases) Request() backends.Request { return l.all[0].Request() }

// Interrupted delegates to the first part of the lease, which is where attempts are counted.
func (l *leases) Interrupted() *backends.Record { return l.all[0].Interrupted() }

// Files returns the files that must stay open, for all parts of the lease.
func (l *leases) Files() (files []*os.File) {
	for _, h := range l.all {
		files = append(files, h.Files()...)
	}
	return files
}

// Renew renews all parts concurrently, so that an unresponsive store cannot delay the others. It returns as soon
// as any part is lost.
func (l *leases) Renew(ctx context.Context, ttl time.Duration) error {
	if l.gone != nil {
		return l.gone
	}

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	return lossOrFailure(concurrently(len(l.all), func(i int) error {
		err := l.all[i].on(l.all[i].Renew(ctx, ttl))
		if errors.Is(err, backends.ErrLost) {
			cancel()
		}
		return err
	}))
}

// lossOrFailure reduces the results of all parts to one error. ErrLost takes precedence over other errors.
func lossOrFailure(answers []error) error {
	if i := slices.IndexFunc(answers, func(err error) bool { return errors.Is(err, backends.ErrLost) }); i >= 0 {
		return answers[i]
	}
	return cmp.Or(answers...)
}

// Release releases all parts of a script's lease. Unlike Report, it records the run as lost if any part is lost.
//
// In two cases, Release first renews all parts to detect a loss: before marking a run id as done, which cannot be undone, and
// if there are additional keys, whose release does not report a loss.
func (l *leases) Release(ctx context.Context, end backends.End) error {
	var lost error
	noteLoss := func(err error) {
		if errors.Is(err, backends.ErrLost) {
			lost = err
			end.Outcome, end.Reason = backends.Lost, err.Error()
		}
	}

	noteLoss(l.gone)

	hasAdditionalKeys := l.concurrent && end.Outcome != backends.Lost
	if (setsDoneMark(l.Request(), end) || hasAdditionalKeys) && !l.checked.Swap(true) {
		ctx, cancel := share(ctx, 2)
		noteLoss(l.Renew(ctx, l.Grant().TTL))
		cancel()
	}

	answers := releaseEach(ctx, len(l.all), l.concurrent, func(ctx context.Context, i int) error {
		err := l.all[i].on(backends.UntilAnswered(ctx, func() error { return l.all[i].Release(ctx, end) }))
		if !l.concurrent { // if this part is lost, the remaining stores record the run as lost
			noteLoss(err)
		}
		return err
	})
	return cmp.Or(lost, lossOrFailure(answers))
}

// Report records the job's result in all parts of the lease, and releases them.
//
// A recorded success cannot be undone. Report therefore first checks whether an operator has forcibly unlocked any part, in
// which case the other parts record the run as lost. The first part is normally released last, which also ensures that its
// next holder finds the other parts free.
func (l *leases) Report(ctx context.Context, end backends.End, ago time.Duration) (receipt full.Receipt, _ error) {
	began := boottime.Now()
	receipts, answers := make([]full.Receipt, len(l.all)), make([]error, len(l.all))

	gone := l.findGone(ctx, end)
	steps := l.reportSteps(gone)
	for n, parts := range steps {
		ctx, cancel := share(ctx, len(steps)-n)

		errs := concurrently(len(parts), func(j int) error {
			i, own := parts[j], end
			if i > 0 { // only the first store supplies the run's end time
				own.At = nil
			}

			answers[i] = l.all[i].on(backends.UntilAnswered(ctx, func() (err error) {
				receipts[i], err = l.all[i].Report(ctx, own, ago+boottime.Now()-began)
				return err
			}))
			return answers[i]
		})
		cancel()

		switch err := lossOrFailure(errs); {
		case panics.Is(err):
			return receipt, err
		case errors.Is(err, backends.ErrLost):
			end.Outcome, end.Reason = backends.Lost, err.Error()
		}
	}

	receipt.Gone = len(gone) > 0
	for _, r := range receipts {
		receipt.Gone, receipt.Repeated = receipt.Gone || r.Gone, receipt.Repeated || r.Repeated
	}
	return receipt, lossOrFailure(answers)
}

// findGone returns the indexes of the parts that were lost before the release began, in reverse order. It detects them with a
// renewal, and caches the result for retries.
func (l *leases) findGone(ctx context.Context, end backends.End) []int {
	if parts := l.partsToVerify(end); len(parts) > 0 && !l.checked.Swap(true) {
		ctx, cancel := share(ctx, 2)
		defer cancel()

		answers := concurrently(len(parts), func(j int) error { return l.all[parts[j]].Renew(ctx, l.Grant().TTL) })

		var gone []int
		for j, err := range answers {
			if errors.Is(err, backends.ErrLost) {
				gone = append(gone, parts[j])
			}
		}
		l.goneParts.Store(&gone)
	}

	if gone := l.goneParts.Load(); gone != nil {
		return *gone
	}
	return nil
}

// partsToVerify returns the indexes of the leases in l.all that must be tested with a renewal before they are released. For
// these leases, the release itself would detect a loss too late or not at all.
func (l *leases) partsToVerify(end backends.End) []int {
	parts := l.lastFirst()
	endedByItself := end.Outcome == backends.Succeeded || end.Outcome == backends.Failed

	switch {
	case l.concurrent && endedByItself: // releasing an additional key does not reveal a lost lease
		return parts[:len(parts)-1]
	case setsDoneMark(l.Request(), end): // each store irreversibly marks the run id as done
		return parts
	}
	return nil
}

// reportSteps groups the indexes of l.all into batches, in the order of release. The leases in one batch are released
// concurrently. With multiple stores, the lost leases (listed in `gone`) come first, because only those can have been
// forcibly unlocked by an operator.
func (l *leases) reportSteps(gone []int) [][]int {
	order := l.lastFirst()
	if l.concurrent {
		return [][]int{order[:len(order)-1], {0}}
	}

	others := slices.DeleteFunc(order, func(i int) bool { return slices.Contains(gone, i) })
	return slices.Collect(slices.Chunk(slices.Concat(gone, others), 1))
}

func (l *leases) lastFirst() (parts []int) {
	for i := range slices.Backward(l.all) {
		parts = append(parts, i)
	}
	return parts
}

// StopRequested reports whether any part of the lease has received a stop request.
func (l *leases) StopRequested(ctx context.Context) bool {
	for _, h := range l.all {
		if h.StopRequested(ctx) {
			return true
		}
	}
	return false
}

// AwaitStop waits for a stop request on any part of the lease, and returns its reason.
func (l *leases) AwaitStop(ctx context.Context) (string, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	reasons := make(chan string, len(l.all))
	for _, h := range l.all {
		go func() {
			if reason, err := h.AwaitStop(ctx); err == nil {
				reasons <- reason
			}
		}()
	}

	select {
	case reason := <-reasons:
		return reason, nil
	case <-ctx.Done():
		return "", ctx.Err()
	}
}
