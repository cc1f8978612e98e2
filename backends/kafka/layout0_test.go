package kafka

import "testing"

func TestChangeBeforeManyLayout0Records(t *testing.T) {
	change := &record{name: "k/a", data: []byte("{}"), recordHeader: recordHeader{ID: "id", Was: -1}}
	v := view{end: maxOldRecords + 2, have: map[int64]*record{0: change}}
	for at := int64(1); at < v.end; at++ {
		v.have[at] = &record{at: at, oldFields: oldFields{old: true}}
	}

	if v.root() != nil || !v.needsMigration {
		t.Error("root did not give up after too many layout 0 records")
	}

	v.gap, v.needsMigration = span{from: 1, to: v.end}, false
	if v.root() != change || v.needsMigration {
		t.Error("during a migration, root did not find the change that precedes the layout 0 records")
	}
}
