package kafka

import (
	"context"
	"slices"
	"time"

	"github.com/lockrun/lockrun/internal/layout0"
	"github.com/lockrun/lockrun/internal/layout0/ledger"
)

// oldLog is layout 0: requests in all partitions of the topic, which have to be replayed from the start.
type oldLog struct {
	store      *Store
	timeout    time.Duration
	partitions []*oldPartition
	byKey      map[string]*oldPartition
}

type oldPartition struct {
	ledger.Ledger
	number  int32
	next    int64 // the offset to go on with
	changed int64 // the offset after the last change of a document
	used    bool  // by the old release
}

// oldFields are the parts of a record that only matter to layout 0.
type oldFields struct {
	old       bool // the old release has written it
	oldHeader []byte
	appended  int64 // by the broker's clock, in milliseconds
	epoch     int32 // of that broker's leadership
}

// mostOldRecords is how many of them a run searches for the last change. Beyond that it asks for a migration.
const mostOldRecords = 2000

// Layout0 is for lockrun migrate.
func (s *Store) Layout0(timeout time.Duration) layout0.Source {
	return &oldLog{store: s, timeout: timeout, byKey: map[string]*oldPartition{}}
}

// Found looks at the first record, and at those that the store has read anyway.
func (o *oldLog) Found(ctx context.Context) (found bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, o.timeout)
	defer cancel()

	s := o.store
	err = s.exclusive(ctx, func() error {
		if s.looked.IsZero() {
			if _, err := s.sync(ctx, nil); err != nil {
				return err
			}
		}

		return s.find(ctx, func(v *view) {
			if v.start < v.end {
				v.get(v.start)
			}
			for _, r := range v.have {
				found = found || r.old
			}
		})
	})
	return found, err
}

// exchange is that of a link, within the timeout.
func (o *oldLog) exchange(ctx context.Context, l *link, write *record, read span) (answer, error) {
	ctx, cancel := context.WithTimeout(ctx, o.timeout)
	defer cancel()
	return l.exchange(ctx, write, read)
}

// catchUp appends a record, if there is one, and replays the partition up to its end.
func (o *oldLog) catchUp(ctx context.Context, p *oldPartition, write *record) (now time.Time, err error) {
	l := &link{target: o.store.target}
	l.number = p.number
	defer l.hangUp()

	last, err := o.exchange(ctx, l, write, span{from: -1})
	if err != nil {
		return now, err
	}
	for len(o.partitions) < len(l.partitions) {
		o.partitions = append(o.partitions, &oldPartition{number: int32(len(o.partitions))})
	}

	p.next = max(p.next, last.start)
	for advanced := time.Now(); p.next < last.end; {
		a, err := o.exchange(ctx, l, nil, span{from: p.next, to: last.end, wait: time.Second})
		if err != nil {
			return now, err
		}

		for _, r := range a.found {
			if r.at >= p.next {
				p.add(r)
				advanced = time.Now()
			}
		}
		if time.Since(advanced) > o.timeout {
			return now, l.explain(ctx, errEmpty)
		}
	}
	return last.now, nil
}

func (p *oldPartition) add(r *record) {
	p.next = r.at + 1
	if r.name != "" {
		p.changed = p.next
	}

	p.used = p.used || r.old
	p.Add(ledger.Record{Offset: r.at, Time: r.appended, Epoch: r.epoch, Value: r.data, Header: r.oldHeader})
}

func (o *oldLog) Keys(ctx context.Context) (all []layout0.Key, err error) {
	if o.partitions == nil {
		o.partitions = []*oldPartition{{}}
	}

	for i := 0; i < len(o.partitions); i++ { // the first one names the others
		p, now := o.partitions[i], time.Now()
		_, err = o.catchUp(ctx, p, nil)
		if err == nil && p.used && !o.store.readOnly { // only a write shows the leader's clock
			now, err = o.catchUp(ctx, p, clockRecord())
		}
		if err != nil {
			return nil, err
		}

		for _, k := range p.Keys(now) {
			all = append(all, k)
			o.byKey[k.Name] = p
		}
	}

	return all, o.store.exclusive(ctx, func() error {
		o.store.view.gap = span{from: o.partitions[0].changed, to: o.partitions[0].next}
		return nil
	})
}

// Fence waits until no job runs, since it also ends renewals and releases.
func (o *oldLog) Fence(ctx context.Context) error {
	keys, err := o.Keys(ctx)
	if err != nil {
		return err
	}
	if i := slices.IndexFunc(keys, func(k layout0.Key) bool { return k.Held() != nil }); i >= 0 {
		return keys[i].Held()
	}

	for _, p := range o.partitions {
		if p.Fenced {
			continue
		}
		if _, err := o.catchUp(ctx, p, &record{mark: mark{ID: newID()}, data: []byte(ledger.Fence)}); err != nil {
			return err
		}
	}
	return nil
}

func (o *oldLog) Records(_ context.Context, key string) ([]layout0.Record, error) {
	return o.byKey[key].Records(key), nil
}

func (o *oldLog) Marks(_ context.Context, key string, each func([]layout0.Mark) error) error {
	return o.byKey[key].Marks(key, each)
}
