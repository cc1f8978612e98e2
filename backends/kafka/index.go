package kafka

import (
	"maps"
	"time"
)

// maxLag is the maximum number of records between the last one that a writer has read and its
// change. A change that lags further is invalid, and its writer retries. This bounds the number of
// records that a reader needs to decide whether a change took effect.
const maxLag = 512

// record is a Kafka record. A record with a name is a change: an attempt to write or delete that
// document.
type record struct {
	at   int64 // offset
	time time.Time
	name string // "" if the record is not a change
	data []byte // nil for a deletion
	recordHeader
	oldFields

	// filler makes the record have a key and no header, so that a compacted topic accepts it and
	// readers ignore it like another program's record.
	filler bool

	resolved bool  // doc is set, and Index is current as of offset at instead of Read
	doc      int64 // offset of the last change of name that took effect
}

// recordHeader is the header of a record that lockrun wrote. A record that is not a change has only
// an ID.
type recordHeader struct {
	ID    string          // random; unchanged if the record is resent
	Read  int64           `json:",omitempty"` // the writer had read the log up to this offset, exclusive
	Seen  string          `json:",omitempty"` // ID of the record at Read-1
	Was   int64           `json:",omitempty"` // offset of the change that this one replaces, or -1
	Index map[fork]branch `json:",omitempty"` // where to find the other names, as of Read
}

// fork identifies where another name diverges from a record's name. Its value is 256 times the
// length of their common prefix, plus the other name's next byte.
type fork int

func (f fork) level() int { return int(f >> 8) }

// branch points to the latest change among the names that diverge at a fork.
type branch struct {
	At   int64
	Dead bool `json:",omitempty"` // that change deleted the branch's last document
}

// forkOf returns where name b diverges from name a. It treats names as ending with a zero byte.
func forkOf(a, b string) fork {
	i := 0
	for i < len(a) && i < len(b) && a[i] == b[i] {
		i++
	}
	return fork(i<<8 | int((b + "\x00")[i]))
}

// view caches the part of the log that this process has read. Its methods do no I/O. They append
// the offsets of uncached records to missing, and their results are valid only if missing stays
// empty.
type view struct {
	start, end int64 // the log's start and end offsets
	have       map[int64]*record
	missing    []int64

	gap            span // a migration found no changes in the offsets [from, to)
	needsMigration bool // root gave up because it found too many layout 0 records
	isCopy         bool // root gave up because the topic is a copy with other offsets
}

// keep adds the fetched records to the cache.
func (v *view) keep(a exchangeResult) {
	v.start = a.start
	for _, r := range a.found {
		if v.have[r.at] == nil {
			v.have[r.at] = r
		}
	}
}

// trim bounds the cache's size. It keeps the last record, which sync needs to detect that the log
// was truncated or replaced.
func (v *view) trim() {
	if len(v.have) > 20_000 {
		maps.DeleteFunc(v.have, func(at int64, _ *record) bool { return at != v.end-1 })
	}
}

func (v *view) get(at int64) *record {
	r := v.have[at]
	if r == nil && at >= v.start {
		v.missing = append(v.missing, at)
	}
	return r
}

// valid reports whether r is a change whose writer had read this same log, and was at most maxLag
// records behind. A writer may have cached stale records if the topic was recreated or a failover
// lost data. The writer of a deletion must have read every earlier record, so that its branch is
// known to be dead. Records before the start of the log cannot be checked, and are trusted.
func (v *view) valid(r *record) bool {
	if r.name == "" || r.Read > r.at || r.at-r.Read > maxLag || r.data == nil && r.Read != r.at {
		return false
	}
	return r.Read <= v.start || v.seenInPlace(r)
}

// seenInPlace reports whether the last record that r's writer had read is still at the same offset.
func (v *view) seenInPlace(r *record) bool {
	if r.Read > r.at {
		return false
	}
	last := v.get(r.Read - 1)
	return last != nil && last.ID == r.Seen
}

// resolve returns the valid record at the given offset, after updating its index with the changes
// that its writer had not read. The record takes effect only if none of those changes modified the
// same document. resolve returns nil if it needs a record that is not cached.
func (v *view) resolve(at int64) *record {
	r, before := v.get(at), len(v.missing)
	if r == nil || r.resolved {
		return r
	}
	index, doc := map[fork]branch{}, r.Was
	maps.Copy(index, r.Index)
	if r.Read < r.at {
		v.get(r.Read - 1) // prefetch for valid
	}
	for i := max(r.Read, v.start); i < r.at; i++ {
		w := v.get(i)
		if w == nil || !v.valid(w) {
			continue
		}
		if w.name != r.name {
			index[forkOf(r.name, w.name)] = branch{i, w.data == nil && v.dead(w.Index, forkOf(w.name, r.name).level())}
		} else if w.Read > doc {
			doc = i
		}
	}
	if len(v.missing) > before {
		return nil
	}
	if r.Read > doc {
		doc = r.at
	}
	r.Index, r.doc, r.resolved = index, doc, true
	return r
}

// dead reports whether all branches of index that fork deeper than level are empty.
func (v *view) dead(index map[fork]branch, level int) bool {
	for f, b := range index {
		if f.level() > level && b.At >= v.start && !b.Dead {
			return false
		}
	}
	return true
}

// root returns the last valid record, from whose index all documents can be reached.
func (v *view) root() *record {
	var copies copyDetector
	for at, old := v.end-1, 0; at >= v.start; at-- {
		if v.gap.from <= at && at < v.gap.to {
			at = v.gap.from
			continue
		}

		r := v.get(at)
		if r != nil && v.valid(r) {
			return v.resolve(at)
		}
		// Trust the detector only if no record is missing, because a change may yet prove valid.
		if r != nil && copies.proves(v, r) && len(v.missing) == 0 {
			v.isCopy = true
			break
		}
		if r != nil && r.old {
			old++
		}
		if old > maxOldRecords {
			v.needsMigration = true
			break
		}

		if len(v.missing) > 0 {
			for i := at - 1; i > at-32; i-- { // prefetch the records that the scan needs next
				v.get(i)
			}
			break
		}
	}
	return nil
}

// walk returns the records on the path from the root to name. Each step leads to the latest record
// that shares a longer prefix with name.
func (v *view) walk(name string) (steps []*record) {
	for r := v.root(); r != nil; {
		steps = append(steps, r)
		next, ok := r.Index[forkOf(r.name, name)]
		// After a data loss, an offset may hold another record, whose index could point forward and
		// so form a cycle.
		if !ok || next.At < v.start || next.At >= r.at {
			break
		}
		r = v.resolve(next.At)
	}
	return steps
}

// last returns the last change of name that took effect, or nil.
func (v *view) last(name string) *record {
	if steps := v.walk(name); len(steps) > 0 && steps[len(steps)-1].name == name {
		return v.get(steps[len(steps)-1].doc)
	}
	return nil
}

// change builds the record, including its index, that writes data to the named document.
func (v *view) change(name string, data []byte) *record {
	r := &record{name: name, data: data, recordHeader: recordHeader{ID: newID(), Read: v.end, Was: -1, Index: map[fork]branch{}}}
	if last := v.get(v.end - 1); last != nil {
		r.Seen = last.ID
	}
	level := 0
	for _, step := range v.walk(r.name) {
		to := forkOf(step.name, r.name)
		for f, b := range step.Index {
			if f.level() >= level && f.level() <= to.level() && f != to && b.At >= v.start && !(b.Dead && b.At < v.end-maxLag) {
				r.Index[f] = b
			}
		}
		if step.name == r.name {
			r.Was = step.doc
		} else {
			r.Index[forkOf(r.name, step.name)] = branch{step.at, step.data == nil && v.dead(step.Index, to.level())}
		}
		level = to.level() + 1
	}
	return r
}
