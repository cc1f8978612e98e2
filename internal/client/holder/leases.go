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

// leases are the parts of a lease that several has taken, in order. Losing one loses all.
type leases struct {
	all        []heldIn
	concurrent bool  // see several
	gone       error // why a part is not among them: it was lost before a script's lease was attached

	// checked says that a renewal has looked for parts that are gone. A repetition would take those that were released for gone.
	checked   atomic.Bool
	goneParts atomic.Pointer[[]int] // what it has found, for Report
}

// heldIn is the lease of one part.
type heldIn struct {
	full.Lease
	store string // its name; "" if all parts are in the same stores
}

// attach adds a part of a script's lease. If that is lost, so is the whole, but a release still has to free the other parts.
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

// Grant returns the first store's grant, with the largest drift of all, and with what any of them has to warn of.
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

// Request is that of the first part.
func (l *leases) Request() backends.Request { return l.all[0].Request() }

// Interrupted is that of the first part, which counts the attempts.
func (l *leases) Interrupted() *backends.Record { return l.all[0].Interrupted() }

// Files are those of all leases.
func (l *leases) Files() (files []*os.File) {
	for _, h := range l.all {
		files = append(files, h.Files()...)
	}
	return files
}

// Renew renews all parts at once, so that a silent store keeps no other from being renewed. It returns as soon as one is lost.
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

// lossOrFailure returns the answer of all parts together. That one is lost counts for more than that another is silent.
func lossOrFailure(answers []error) error {
	if i := slices.IndexFunc(answers, func(err error) bool { return errors.Is(err, backends.ErrLost) }); i >= 0 {
		return answers[i]
	}
	return cmp.Or(answers...)
}

// Release gives all parts of a script's lease back. Unlike Report, it counts the run as lost if any part is gone.
//
// A done-mark cannot be undone if another part then turns out to be lost, and the release of a further key shows no loss at
// all. So in these cases a renewal asks all parts first.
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
		if !l.concurrent { // the stores that are still to come record the loss
			noteLoss(err)
		}
		return err
	})
	return cmp.Or(lost, lossOrFailure(answers))
}

// Report tells all parts how the job has ended.
//
// A done-mark cannot be undone. So a part that an operator has broken must be known before the others hear of a success,
// and they then record a loss. The first part comes last for that reason, and so that whoever gets it next finds the others
// free.
func (l *leases) Report(ctx context.Context, end backends.End, ago time.Duration) (receipt full.Receipt, _ error) {
	began := boottime.Now()
	receipts, answers := make([]full.Receipt, len(l.all)), make([]error, len(l.all))

	gone := l.findGone(ctx, end)
	steps := l.reportSteps(gone)
	for n, parts := range steps {
		ctx, cancel := share(ctx, len(steps)-n)

		errs := concurrently(len(parts), func(j int) error {
			i, own := parts[j], end
			if i > 0 { // the run's record has the first store's time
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

// findGone returns the parts that were gone before any heard of the end, the last one first. A renewal shows that.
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

// partsToVerify returns the parts whose loss their own report would show too late, or not at all.
func (l *leases) partsToVerify(end backends.End) []int {
	parts := l.lastFirst()
	endedByItself := end.Outcome == backends.Succeeded || end.Outcome == backends.Failed

	switch {
	case l.concurrent && endedByItself: // the report of a further key shows no loss
		return parts[:len(parts)-1]
	case setsDoneMark(l.Request(), end): // each store sets a mark of its own
		return parts
	}
	return nil
}

// reportSteps returns the order in which the parts hear of an end. Those of one step hear of it at once. Among several stores,
// those whose part is gone come first, since only such a part can have been broken.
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

// StopRequested looks at all parts.
func (l *leases) StopRequested(ctx context.Context) bool {
	for _, h := range l.all {
		if h.StopRequested(ctx) {
			return true
		}
	}
	return false
}

// AwaitStop obeys a request to any of the parts.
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
