package history

import (
	"cmp"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/schedule"
	"github.com/lockrun/lockrun/lease/internal/state"
)

// horizon derives an upper bound on the end times in a key's unread pages from the loaded records.
//
// Records are stored in the order of writing, and a run ends before its record is written. The
// write time of any loaded record therefore bounds all unread records. That time is not stored, but
// two facts limit it:
//
//   - A result that arrives on time is written when its run ends.
//   - A run is recorded, if only as crashed or unlocked, before its slot is granted again.
//
// The second fact covers crashes, so no number of crashes can make the bound too early. It also
// covers a late result that is its run's only record, because such a result was written before the
// next run in its slot started.
//
// A late result that replaces an earlier record proves nothing, and is recognised by LastSeen. That
// field is missing if the writer did not find the earlier record, and in copies from another store,
// so a bound always rests on several records.
type horizon struct {
	at        time.Time
	skew      time.Duration     // how far two hosts may disagree about the store's time
	writes    []write           // of the oldest loaded records, most recently written first
	granted   map[int]time.Time // by slot, the start time in the oldest loaded record
	irregular bool              // a crash, an unlock or a late result has been seen
}

// write is the time by which a record was written, unless the record is an undetected late result.
type write struct {
	by   time.Time
	slot int // -1 for a record without a lease
}

// enoughInOrder is how many consecutive results are assumed to include one that arrived on time,
// unless the key is irregular. Reading on until a slot repeats would cost a healthy key a page for
// every ten slots. The key's document and one page hold at least 15 records, so with this number,
// the three newest need only that page.
const enoughInOrder = state.PageSize + 3

// add accounts for records, which must be the next ones in reverse order of writing.
func (h *horizon) add(records []backends.Record) {
	if h.granted == nil {
		h.granted = map[int]time.Time{}
	}

	for _, rec := range records {
		h.at = schedule.Latest(h.at, rec.EndedAt)

		// A result was late if it ended before rec, although it was written after rec.
		n := len(h.writes)
		h.writes = slices.DeleteFunc(h.writes, func(w write) bool { return rec.EndedAt.Sub(w.by) > h.skew })

		// LastSeen is set for a crash or an unlock, and is kept when a result replaces either.
		unreported := rec.Outcome == backends.Crashed || (rec.Outcome == backends.Unlocked && rec.Duration == nil)
		isResult := !unreported && rec.LastSeen.IsZero()
		h.irregular = h.irregular || !isResult || len(h.writes) < n

		slot := *cmp.Or(rec.Slot, new(-1))
		if isResult {
			h.writes = append(h.writes, write{rec.EndedAt, slot})
		} else if reused := h.granted[slot]; unreported && reused.After(rec.StartedAt) {
			h.writes = append(h.writes, write{reused, slot})
		}
		h.granted[slot] = rec.StartedAt
	}

	h.advance()
}

// advance sets h.at from the fewest of the oldest writes that suffice. If all of them together do
// not, the previous bound still holds.
//
// At least MinRecent writes are needed, because a result can replace a record in place, with a
// later end time, until cleanup writes the record's page. Cleanup does so once MinRecent records
// follow that page.
//
// Two writes that share a slot prove the bound even if both are late, because the first was written
// before the second's run started, and therefore before that run ended.
func (h *horizon) advance() {
	var latest time.Time
	slots := map[int]bool{}

	for i, w := range slices.Backward(h.writes) {
		latest, slots[w.slot] = schedule.Latest(latest, w.by), true

		n := len(h.writes) - i
		oneSlot, sharedSlot := len(slots) == 1, len(slots) < n
		if (n >= state.MinRecent && oneSlot) || (n >= enoughInOrder && (sharedSlot || !h.irregular)) {
			h.at, h.writes = latest, h.writes[i:]
			return
		}
	}
}
