package kafka

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"
)

// meter counts the records that are read. The first m.empty fetches of old records return nothing,
// as can happen with tiered storage.
type meter struct {
	log
	read, empty int
}

func (m *meter) exchange(ctx context.Context, write *record, read ...span) (exchangeResult, error) {
	a, err := m.log.exchange(ctx, write, read...)
	if m.empty > 0 && read[0].from >= 0 && read[0].to < a.end {
		m.empty--
		a.found = nil
	}

	m.read += len(a.found)

	return a, err
}

// filled returns a partition with n keys, and a new store that reads it through a meter.
func filled(t *testing.T, n int) (*partition, *Store, *meter) {
	p := &partition{t: t, noFaults: true}
	writer := p.open()
	for i := range n {
		put(t, writer, fmt.Sprintf("k/%03d", i), "")
	}

	s, m := p.open(), &meter{log: p}
	s.log = m

	return p, s, m
}

func TestListFromReadsFewRecords(t *testing.T) {
	_, s, m := filled(t, 1000)

	names, err := s.ListFrom(t.Context(), "k/", "k/498", 3)
	if err != nil || !slices.Equal(names, []string{"k/499", "k/500", "k/501"}) || m.read > 50 {
		t.Errorf("%v, %v, after reading %d records", names, err, m.read)
	}
}

func TestReadOnlyStoreWritesOneRecord(t *testing.T) {
	p, s, _ := filled(t, 100)
	s.readOnly = true
	p.ahead = time.Hour

	before := len(p.records)
	for i := range 100 {
		items, now, err := s.Load(t.Context(), fmt.Sprintf("k/%03d", i))
		if err != nil || items[0].Version == "" || time.Until(now).Round(time.Hour) != p.ahead {
			t.Fatalf("%+v at %v, %v", items, now, err)
		}
	}

	if n := len(p.records) - before; n != 1 {
		t.Errorf("a read-only store wrote %d records, want 1", n)
	}
}

func TestAnEmptyFetchIsRetried(t *testing.T) {
	_, s, m := filled(t, 100)
	m.empty = 3

	if items, _, err := s.Load(t.Context(), "k/000"); err != nil || items[0].Version == "" {
		t.Errorf("%+v, %v", items, err)
	}
}
