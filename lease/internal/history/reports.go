package history

import (
	"context"
	"errors"
	"iter"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/lease/internal/legacy"
	"github.com/lockrun/lockrun/lease/internal/storage"
)

// Reports serves status, history and monitoring queries for one store.
type Reports struct {
	store  *storage.Client
	legacy *legacy.Gate
	polled storage.Copies // key documents and rosters, cached between polls
}

// New returns a Reports that reads from store.
func New(store *storage.Client, gate *legacy.Gate) *Reports {
	return &Reports{store: store, legacy: gate}
}

// begin starts a report. timeout limits each request; if it is 0, only the caller's deadline
// applies.
func (rs *Reports) begin(s core.Selection, timeout time.Duration) *reporter {
	return &reporter{Selection: s, Reports: rs, reader: rs.store.Reader(keyBatchSize, timeout)}
}

// Status implements backends.Backend.Status.
func (rs *Reports) Status(ctx context.Context, keys ...string) (all []backends.State, err error) {
	r := rs.begin(core.Selection{Keys: keys, Queues: true}, 0)
	err = r.survey(ctx, func(e *core.Entry) error {
		all = append(all, e.States...)
		return nil
	})

	return all, rs.store.Explain("read the status", err)
}

// Query implements backends.Backend.History.
func (rs *Reports) Query(ctx context.Context, q backends.Query) (all []backends.Record, err error) {
	r := rs.begin(core.Selection{Outputs: true}, 0)
	err = r.historyWithAuditLog(ctx, q, func(rec backends.Record) error {
		all = append(all, rec)
		return nil
	})

	return all, rs.store.Explain("read the history", err)
}

// Survey implements core.Surveyor.
func (rs *Reports) Survey(ctx context.Context, s core.Selection) iter.Seq2[*core.Entry, error] {
	return sequence(func(emit func(*core.Entry) error) error {
		r := rs.begin(s, rs.store.Timeouts.Request)
		r.withUnresolved = s.Unresolved
		if s.Polling {
			r.copies = &rs.polled
		}
		return rs.store.Explain("read the status", r.survey(ctx, emit))
	})
}

// Records implements core.Surveyor.
func (rs *Reports) Records(ctx context.Context, q backends.Query, s core.Selection) iter.Seq2[backends.Record, error] {
	return sequence(func(emit func(backends.Record) error) error {
		r := rs.begin(s, rs.store.Timeouts.Request)
		return rs.store.Explain("read the history", r.historyWithAuditLog(ctx, q, emit))
	})
}

// sequence converts produce into an iterator that yields each emitted value, followed by any error.
func sequence[T any](produce func(emit func(T) error) error) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		enough := errors.New("iteration stopped by the caller")
		err := produce(func(v T) error {
			if yield(v, nil) {
				return nil
			}
			return enough
		})

		if err != nil && !errors.Is(err, enough) {
			var none T
			yield(none, err)
		}
	}
}
