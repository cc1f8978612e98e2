package kafka

import (
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
)

var histories = flag.Uint64("histories", 150, "how many random histories to check for being a copy")

// history returns a log of concurrent operations with delayed and duplicated writes.
func history(t *testing.T, seed uint64) *partition {
	p := &partition{Rand: rand.New(rand.NewPCG(seed, 1)), t: t}
	for range 5 {
		p.stores = append(p.stores, p.open())
	}
	for range 8 {
		p.randomOperation()
	}

	return p
}

// resend appends records that were in the log before, with new offsets.
func (p *partition) resend(records ...*record) {
	for _, r := range records {
		again := *r
		again.at = p.start + int64(len(p.records))
		p.records = append(p.records, &again)
	}
}

// failOver loses up to 30 records. The writers of the newest 12 may not have received a response,
// and resend them in any order, concurrently with new requests.
func (p *partition) failOver() {
	kept := len(p.records) - p.IntN(min(len(p.records), 30)+1)
	inFlight := slices.Clone(p.records[max(kept, len(p.records)-12):])
	p.records, p.reordered = p.records[:kept:kept], true

	p.Shuffle(len(inFlight), func(i, j int) { inFlight[i], inFlight[j] = inFlight[j], inFlight[i] })
	for _, r := range inFlight {
		for range p.IntN(3) {
			p.resend(r)
		}
		if p.IntN(4) == 0 {
			p.append(clockRecord())
		}
	}
}

func (p *partition) isRejectedAsCopy() bool {
	defer func(before bool) { p.noFaults = before }(p.noFaults)
	p.noFaults = true

	_, err := p.open().List(p.t.Context(), "a/")

	return errors.Is(err, errCopy)
}

func TestOriginalTopicIsNeverACopy(t *testing.T) {
	t.Parallel()
	for seed := range *histories {
		p := history(t, seed)
		for range 10 {
			if p.failOver(); p.isRejectedAsCopy() {
				t.Fatalf("seed %d: the original topic was rejected", seed)
			}
			for range p.IntN(5) {
				p.randomOperation()
			}
			if p.IntN(10) == 0 {
				p.cut(p.IntN(len(p.records) + 1))
			}
		}
	}
}

// In a busy topic, each of many concurrent writers has read another writer's unacknowledged record.
// A failover loses all these records, and they are resent in their original order.
func TestResentBurstIsNotACopy(t *testing.T) {
	p := &partition{t: t, noFaults: true}
	put(t, p.open(), "a/kept", "")
	kept := len(p.records)
	put(t, p.open(), "a/lost", "")
	acknowledged := len(p.records)

	var changes []*record
	for i := range 10 {
		s := p.open()
		if _, err := s.readClock(t.Context()); err != nil {
			t.Fatal(err)
		}
		_ = s.find(t.Context(), func(v *view) { changes = append(changes[:i], v.change(fmt.Sprint("a/", i), []byte("1"))) })
	}

	inFlight := slices.Concat(p.records[acknowledged:], changes)
	p.records = p.records[:kept]
	if p.resend(inFlight...); p.isRejectedAsCopy() {
		t.Error("the original topic was rejected")
	}
}

func TestCopyIsRejected(t *testing.T) {
	t.Parallel()
	for seed := range *histories {
		p := history(t, seed)
		p.noFaults = true
		put(t, p.open(), "c/first", "")
		at := 1 + p.IntN(len(p.records)-1)
		for i := range copyProof {
			put(t, p.open(), fmt.Sprint("c/", i), "")
		}

		for how, records := range map[string][]*record{
			"exact":    p.records,
			"headless": p.records[at:],
			"gapped":   slices.Concat(p.records[:at], p.records[at+1:]),
			"repeated": slices.Concat(p.records[:at], p.records[p.IntN(at):]),
		} {
			mirror := &partition{t: t}
			if mirror.resend(records...); mirror.isRejectedAsCopy() != (how != "exact") {
				t.Errorf("seed %d: wrong verdict on the %s copy", seed, how)
			}
		}
	}
}
