package kafka

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/segmentio/kafka-go/protocol"

	"github.com/lockrun/lockrun/internal/storekit/limiter"
)

var orders = flag.Uint64("orders", 6, "how many random orders of requests to simulate")

// partition is an in-memory log. Unless noFaults is set, it interleaves the requests of other
// stores, delays and duplicates writes, and loses responses.
type partition struct {
	*rand.Rand
	t         *testing.T
	start     int64
	records   []*record // as decoded, one per batch
	delayed   []*record // writes that are still in flight
	stores    []*Store
	inCall    []*Store // stores with a call in progress
	depth     int
	noFaults  bool
	reordered bool          // lost records were resent, so a write may replace a version that is gone
	ahead     time.Duration // the broker's clock minus this host's
}

func (p *partition) append(r *record) {
	var b bytes.Buffer
	set := protocol.RecordSet{Version: 2, Records: &packer{record: r}}
	if _, err := set.WriteTo(&b); err != nil {
		p.t.Fatal(err)
	}
	// Set the base offset, which follows the length, as a broker does.
	binary.BigEndian.PutUint64(b.Bytes()[4:], uint64(p.start)+uint64(len(p.records)))
	set = protocol.RecordSet{}
	if _, err := set.ReadFrom(&b); err != nil {
		p.t.Fatal(err)
	}
	p.records = append(p.records, unpack(set)...)
}

var errLost = errors.New("the response was lost")

func (p *partition) exchange(_ context.Context, write *record, read ...span) (a exchangeResult, err error) {
	if !p.noFaults {
		p.interleave()
	}
	if write != nil {
		if !p.noFaults && p.IntN(20) == 0 {
			p.delayed = append(p.delayed, write)
			return a, errLost
		}
		p.append(write)
		if !p.noFaults && p.IntN(20) == 0 {
			p.append(write)
		}
		a.now = time.Now().Add(p.ahead)
	}
	a.start, a.end = p.start, p.start+int64(len(p.records))
	for _, s := range read {
		if s.from < 0 {
			s = span{from: max(a.end-4, a.start), to: a.end}
		}
		if s.from < a.start || s.from > a.end {
			return a, outOfRange
		}
		last := s.to
		if !p.noFaults && p.IntN(10) == 0 {
			last = s.from
		}
		for at := s.from; at < a.end && at <= last; at++ {
			r := *p.records[at-a.start]
			a.found = append(a.found, &r)
		}
	}
	return a, nil
}

// interleave may append a delayed write or unrelated records, or run another store's operation,
// before a request arrives.
func (p *partition) interleave() {
	if len(p.delayed) > 0 && p.IntN(10) == 0 {
		p.append(p.delayed[0])
		p.delayed = p.delayed[1:]
	}
	if p.IntN(300) == 0 {
		for range p.IntN(2 * maxLag) {
			p.append(&record{recordHeader: recordHeader{ID: newID()}, data: []byte("look")})
		}
	}
	if p.depth < 3 && p.IntN(6) == 0 {
		p.depth++
		p.randomOperation()
		p.depth--
	}
}

func (p *partition) open() *Store {
	s := &Store{link: &link{target: target{inUse: new(atomic.Bool), retention: new(atomic.Pointer[retention])}}, log: p, busy: limiter.Turns{Limit: 1}}
	s.forget()
	return s
}

// randomOperation picks a store at random and, unless it has a call in progress, makes it load and
// then write or delete a document.
func (p *partition) randomOperation() {
	s := p.stores[p.IntN(len(p.stores))]
	if slices.Contains(p.inCall, s) {
		return
	}
	p.inCall = append(p.inCall, s)
	defer func() { p.inCall = p.inCall[:len(p.inCall)-1] }()

	ctx, name := context.Background(), fmt.Sprintf("%c/%d", "ab"[p.IntN(2)], p.IntN(12))
	if p.IntN(4) == 0 {
		name = fmt.Sprintf("a/%d/%d", p.IntN(3), p.IntN(5))
	}
	items, _, err := s.Load(ctx, name)
	if err != nil {
		return
	}
	if p.IntN(4) == 0 {
		_ = s.Delete(ctx, name)
		return
	}
	is, _, err := s.Swap(ctx, name, items[0].Version, fmt.Append(nil, p.Uint64()))
	if err == nil && !p.reordered && !slices.Contains(p.history(name), items[0].Version+" "+is.Version) {
		p.t.Errorf("%s: %q was replaced by %q, but the log has the changes %q", name, items[0].Version, is.Version, p.history(name))
	}
}

// replay applies the conflict rules to the whole log without using the index. It calls each for
// every change that takes effect, and returns the last such change of each name.
func (p *partition) replay(each func(before, r *record)) map[string]*record {
	docs := map[string]*record{}
	for _, r := range p.records {
		if r.name == "" || r.at-r.Read > maxLag || r.at < r.Read || r.data == nil && r.at != r.Read || r.Read > p.start && p.records[r.Read-1-p.start].ID != r.Seen {
			continue
		}
		if is := docs[r.name]; is == nil || is.at < r.Read {
			each(is, r)
			docs[r.name] = r
		}
	}
	return docs
}

// history returns the changes of name that took effect, each as its old and new version.
func (p *partition) history(name string) (all []string) {
	p.replay(func(before, r *record) {
		if r.name == name {
			all = append(all, before.item("").Version+" "+r.item("").Version)
		}
	})
	return all
}

// check compares the listings and documents that s returns with a replay of the whole log.
func (p *partition) check(s *Store) {
	p.noFaults = true
	defer func() { p.noFaults = false }()
	want := map[string]string{}
	for name, r := range p.replay(func(_, _ *record) {}) {
		if r.data != nil {
			want[name] = string(r.data)
		}
	}
	for _, prefix := range []string{"a/", "b/", "a/1/", "a/1", "c/"} {
		names, err := s.List(p.t.Context(), prefix)
		slices.Sort(names)
		all := slices.DeleteFunc(slices.Sorted(maps.Keys(want)), func(n string) bool { return !strings.HasPrefix(n, prefix) })
		if err != nil || !slices.Equal(names, all) {
			p.t.Fatalf("List(%s): want %v, got %v, %v", prefix, all, names, err)
		}
		for i, after := range all {
			page, err := s.ListFrom(p.t.Context(), prefix, after, 3)
			if err != nil || !slices.Equal(page, all[i+1:min(i+4, len(all))]) {
				p.t.Fatalf("%s has %v, but ListFrom after %s = %v, %v", prefix, all, after, page, err)
			}
		}
		items, _, err := s.Load(p.t.Context(), append(names, "a/none")...)
		for _, it := range items {
			if err != nil || string(it.Data) != want[it.Name] {
				p.t.Fatalf("Load(%s): want %q, got %q, %v", it.Name, want[it.Name], it.Data, err)
			}
		}
	}
}

// cut deletes at least the n oldest records. It deletes more until no remaining change depends on a
// deleted record, because a change's effect depends on the records appended since its writer's
// read.
func (p *partition) cut(n int) {
	for slices.ContainsFunc(p.records[n:], func(r *record) bool { return r.name != "" && r.Read < p.start+int64(n) }) {
		n++
	}
	p.start, p.records, p.delayed = p.start+int64(n), p.records[n:], nil
}

func TestRandomInterleavings(t *testing.T) {
	for seed := range *orders {
		p := &partition{Rand: rand.New(rand.NewPCG(seed, 0)), t: t}
		for range 5 {
			p.stores = append(p.stores, p.open())
		}
		for i := range 300 {
			p.randomOperation()
			switch {
			case i%20 == 0:
				p.check(p.open())
				p.check(p.stores[p.IntN(5)])
			case seed%3 == 1 && p.IntN(100) == 0: // a failover loses the last records
				n := len(p.records) - p.IntN(min(len(p.records), 30)+1)
				if p.IntN(4) == 0 { // or the topic is recreated
					n = 0
				}
				p.records = p.records[:n:n]
			case seed%3 == 2 && p.IntN(100) == 0: // retention deletes the oldest records
				p.cut(p.IntN(len(p.records) + 1))
			}
		}
		if t.Failed() {
			t.Fatalf("seed %d, %d records", seed, len(p.records))
		}
	}
}

// A user without write permission estimates the time from the timestamp of the last change.
func TestFirstChangeHasTheLeadersTime(t *testing.T) {
	p := &partition{t: t, noFaults: true, ahead: -5 * time.Hour}
	put(t, p.open(), "k/x", "")
	if off := time.Until(p.records[len(p.records)-1].time).Round(time.Hour); off != p.ahead {
		t.Errorf("the record is dated %v from now, want %v", off, p.ahead)
	}
}
