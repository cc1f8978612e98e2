package kafka

import (
	"context"
	"slices"
	"time"

	"github.com/lockrun/lockrun/internal/layout0"
	"github.com/lockrun/lockrun/internal/layout0/ledger"
)

// oldLog reads layout 0, the data of release 0.1.0. That release wrote requests to all partitions
// of the topic, and they must be replayed from the start.
type oldLog struct {
	store      *Store
	timeout    time.Duration
	partitions []*oldPartition
	byKey      map[string]*oldPartition
}

type oldPartition struct {
	ledger.Ledger
	number  int32
	next    int64 // the next offset to replay
	changed int64 // the offset after the last change of a document
	used    bool  // the old release has written to the partition
}

// oldFields are the parts of a record that only matter to layout 0.
type oldFields struct {
	old       bool // written by the old release
	oldHeader []byte
	appended  int64 // the broker's append time, in Unix milliseconds
	epoch     int32 // that broker's leader epoch
}

// maxOldRecords is how many layout 0 records a run scans in search of the last change before it
// reports that the store must be migrated.
const maxOldRecords = 2000

// Layout0 gives lockrun migrate access to the data of release 0.1.0.
func (s *Store) Layout0(timeout time.Duration) layout0.Source {
	return &oldLog{store: s, timeout: timeout, byKey: map[string]*oldPartition{}}
}

// Found checks only the log's first record and the records that are already cached.
func (o *oldLog) Found(ctx context.Context) (found bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, o.timeout)
	defer cancel()

	s := o.store
	err = s.exclusive(ctx, func() error {
		if s.syncedAt.IsZero() {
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

// exchange calls l.exchange with a timeout.
func (o *oldLog) exchange(ctx context.Context, l *link, write *record, read span) (exchangeResult, error) {
	ctx, cancel := context.WithTimeout(ctx, o.timeout)
	defer cancel()
	return l.exchange(ctx, write, read)
}

// catchUp appends write, unless it is nil, and replays the partition to its end.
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

	for i := 0; i < len(o.partitions); i++ { // catchUp appends the partitions that it discovers
		p, now := o.partitions[i], time.Now()
		_, err = o.catchUp(ctx, p, nil)
		if err == nil && p.used && !o.store.readOnly { // only a write returns the leader's clock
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

// Fence returns a *backends.HeldError while any job is running, because the fence record would also
// block the job's renewals and release.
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
		if _, err := o.catchUp(ctx, p, &record{recordHeader: recordHeader{ID: newID()}, data: []byte(ledger.Fence)}); err != nil {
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
