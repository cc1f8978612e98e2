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
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/record/reason"
	"github.com/lockrun/lockrun/internal/storekit/retry"
	"github.com/lockrun/lockrun/internal/sys/boottime"
	"github.com/lockrun/lockrun/internal/sys/panics"
)

// leases is a composite lease with one part per store or per key. If any part is lost, the whole
// lease is lost.
type leases struct {
	all        []heldIn
	concurrent bool  // the leases may be released concurrently, in any order
	gone       error // set if one of the leases was already lost when Attach looked for it

	// checked is true once the leases have been tested for loss, which is done by renewing them
	// just before the release. If the release is retried, the test is skipped, because leases that
	// are already released would look lost.
	checked   atomic.Bool
	goneParts atomic.Pointer[[]int] // the indexes of the lost leases, cached by findGone
	reporting atomic.Bool           // a call to Report has begun to release the leases
}

// heldIn is one of a run's leases, together with the name of the store that granted it.
type heldIn struct {
	core.Lease
	store string // the store's name; "" if the leases are for several keys (--with) rather than several stores
}

// attach adds part, an existing lease in one store or on one key, to l. err is the error from
// looking up that lease.
//
// If the lease no longer exists (ErrLost), attach saves the error in l.gone and returns nil,
// because the caller must still be able to release the run's other leases.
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

// on appends the store's name to err if err is ErrLost, to show in which store the lease was lost.
func (h heldIn) on(err error) error {
	if errors.Is(err, backends.ErrLost) && h.store != "" {
		return fmt.Errorf("%w (on %s)", err, h.store)
	}
	return err
}

// Grant combines the grants of the run's leases. It starts from the first lease's grant, and takes
// the largest allowance for clock drift and the first non-empty warning among all the leases.
func (l *leases) Grant() backends.Grant {
	grant := l.all[0].Grant()
	for _, h := range l.all[1:] {
		other := h.Grant()
		grant.Drift = max(grant.Drift, other.Drift)
		grant.Warning = cmp.Or(grant.Warning, other.Warning)
		if other.LastZone != "" && other.LastZone != l.Request().Zone && !l.Announced() {
			grant.LastZone = other.LastZone
		}
	}

	return grant
}

// Request returns the request that acquired the first of the run's leases.
func (l *leases) Request() backends.Request { return l.all[0].Request() }

// Interrupted returns the record of the previous attempt if it was interrupted. It checks only the
// first lease, whose store and key track the job's attempts.
func (l *leases) Interrupted() *backends.Record { return l.all[0].Interrupted() }

// Announced checks only the first lease, because only the first store expects a schedule.
func (l *leases) Announced() bool { return l.all[0].Announced() }

// Files returns the files that must stay open while the run's leases are held, such as lock files.
func (l *leases) Files() (files []*os.File) {
	for _, h := range l.all {
		files = append(files, h.Files()...)
	}
	return files
}

// Syncers implements core.Lease.
func (l *leases) Syncers() (all []backends.Syncer) {
	for _, h := range l.all {
		all = append(all, h.Syncers()...)
	}
	return all
}

// Renew renews all of the run's leases concurrently, so that an unresponsive store cannot delay the
// others. It returns as soon as any lease turns out to be lost.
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

// lossOrFailure returns the first error in answers that matches ErrLost, or else the first non-nil
// error.
func lossOrFailure(answers []error) error {
	if i := slices.IndexFunc(answers, func(err error) bool { return errors.Is(err, backends.ErrLost) }); i >= 0 {
		return answers[i]
	}
	return cmp.Or(answers...)
}

// Release releases the leases that a shell script acquired with an earlier lockrun command. Unlike
// Report, it records the run as lost if any lease has been lost.
//
// In two cases, Release first renews the leases to check that none has been lost:
//   - the release will mark a run id as done, which cannot be undone; or
//   - the run holds additional keys, because releasing an additional key succeeds even if its lease
//     was lost.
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
		err := l.all[i].on(retry.UntilAnswered(ctx, func() error { return l.all[i].Release(ctx, end) }))
		if !l.concurrent { // if this part is lost, the remaining stores record the run as lost
			noteLoss(err)
		}
		return err
	})
	return cmp.Or(lost, lossOrFailure(answers))
}

// Report records the job's result and releases every lease in l.all (one per store or per key).
//
// If an operator has forcibly unlocked one lease, the remaining leases must be released with the
// outcome Lost. Report looks for lost leases first, because a success cannot be undone once it is
// recorded.
//
// l.all[0] is normally released last, so that the next run to acquire it finds the other leases
// free.
func (l *leases) Report(ctx context.Context, end backends.End, ago time.Duration) (receipt core.Receipt, _ error) {
	began := boottime.Now()
	receipts, answers := make([]core.Receipt, len(l.all)), make([]error, len(l.all))

	gone := l.findGone(ctx, end)
	l.reporting.Store(true)

	steps := l.reportSteps(gone)
	for n, parts := range steps {
		ctx, cancel := share(ctx, len(steps)-n)

		errs := concurrently(len(parts), func(j int) error {
			i, own := parts[j], end
			if i > 0 { // only the first store supplies the run's end time
				own.At = nil
			}

			answers[i] = l.all[i].on(retry.UntilAnswered(ctx, func() (err error) {
				receipts[i], err = l.all[i].Report(ctx, own, ago+boottime.Now()-began)
				return err
			}))
			return answers[i]
		})
		cancel()

		// The job's health is read from the first store, which may not have seen the other run.
		if slices.ContainsFunc(receipts, func(r core.Receipt) bool { return r.Duplicate }) {
			receipt.Duplicate, end.Reason = true, reason.WithDuplicate(end.Reason)
		}

		switch err := lossOrFailure(errs); {
		case panics.Is(err):
			return receipt, err
		case errors.Is(err, backends.ErrLost):
			end.Outcome, end.Reason = backends.Lost, err.Error()
		}
	}

	receipt.Gone, receipt.Paused = len(gone) > 0, receipts[0].Paused
	for _, r := range receipts {
		receipt.Gone, receipt.Repeated = receipt.Gone || r.Gone, receipt.Repeated || r.Repeated
		receipt.Unanswered = receipt.Unanswered || r.Unanswered
		receipt.PasswordRejected = receipt.PasswordRejected || r.PasswordRejected
	}
	return receipt, lossOrFailure(answers)
}

// findGone renews the leases in l.all to find out which have been lost, and returns their indexes
// in descending order. The result is cached in case the release is retried.
func (l *leases) findGone(ctx context.Context, end backends.End) []int {
	if parts := l.partsToVerify(end); len(parts) > 0 && !l.checked.Swap(true) {
		ctx, cancel := share(ctx, 2)
		defer cancel()

		answers := concurrently(len(parts), func(j int) error { return l.all[parts[j]].Renew(ctx, l.Grant().TTL) })

		if l.reporting.Load() { // a concurrent try has overtaken the renewals, so its releases would look like losses
			return nil
		}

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

// partsToVerify returns the indexes in l.all of the leases that must be renewed before release, to
// check that they have not been lost. The check is needed in two cases:
//   - The run holds additional keys (--with). Releasing such a key succeeds even if its lease was
//     lost.
//   - The release marks a run id as done. One store could record that success before another
//     reports a lost lease.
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

// reportSteps returns the order in which to release the leases, as batches of indexes into l.all.
// The leases in one batch are released concurrently.
//
// With multiple stores, the leases that are known to be lost (`gone`) are released first. The
// response may reveal that an operator forcibly unlocked the lease, in which case the remaining
// stores must record a different result.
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

// StopRequested reports whether any of the run's leases has received a request to stop the job.
func (l *leases) StopRequested(ctx context.Context) bool {
	for _, h := range l.all {
		if h.StopRequested(ctx) {
			return true
		}
	}
	return false
}

// AwaitStop waits until any of the run's leases receives a request to stop the job. It returns the
// reason for the request.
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
