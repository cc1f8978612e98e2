package kafka

import (
	"maps"
	"time"
)

// late is how many records may lie between the last one that a writer read and its change. A later change does not count, and its
// writer retries. This bounds what a reader needs to judge a change.
const late = 512

// record is a record of the topic.
type record struct {
	at   int64 // its offset
	time time.Time
	name string // "": it changes nothing
	data []byte // nil: the document was deleted
	mark
	oldFields

	filler bool // it is written with a key and without its mark, so that readers take it for another program's

	settled bool  // Index is as of the record itself, and
	doc     int64 // this is the last change of this name that counts
}

// mark is the header of a record that lockrun wrote. A record that changes no document has only an ID.
type mark struct {
	ID    string          // random, but the same if the record is sent again
	Read  int64           `json:",omitempty"` // its writer knew all records before this offset,
	Seen  string          `json:",omitempty"` // and this was the ID of the last one
	Was   int64           `json:",omitempty"` // the last change of this name that its writer knew; -1: none
	Index map[fork]branch `json:",omitempty"` // as of Read
}

// fork is where another name diverges from a record's name: 256 times the length of their common prefix, plus the next byte.
type fork int

func (f fork) level() int { return int(f >> 8) }

// branch is the last change of all names behind a fork.
type branch struct {
	At   int64
	Dead bool `json:",omitempty"` // it deleted the last of these documents
}

// forkOf returns where name b diverges from name a. A name ends with a zero byte.
func forkOf(a, b string) fork {
	i := 0
	for i < len(a) && i < len(b) && a[i] == b[i] {
		i++
	}
	return fork(i<<8 | int((b + "\x00")[i]))
}

// view is the part of the log that this process has read. Its methods do no I/O: they add the offsets that they lack to missing.
// Their results only count if nothing was missing.
type view struct {
	start, end int64 // of the log
	have       map[int64]*record
	missing    []int64

	gap    span // a migration has found no change from there up to, and not including, its end
	buried bool // root has given up under the records of layout 0
}

// keep adds the records of an answer.
func (v *view) keep(a answer) {
	v.start = a.start
	for _, r := range a.found {
		if v.have[r.at] == nil {
			v.have[r.at] = r
		}
	}
}

// trim bounds the memory. The last record stays, since it shows whether the log is still the same.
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

// valid reports whether the writer of a change had read this very log, and enough of it. After a lossy failover, or if the topic
// was recreated, a writer may have stale records. A deletion must have seen every earlier record, so that its branch is known to
// be dead. What lies before the start of the log cannot be checked, and is trusted.
func (v *view) valid(r *record) bool {
	if r.name == "" || r.Read > r.at || r.at-r.Read > late || r.data == nil && r.Read != r.at {
		return false
	}
	if r.Read <= v.start {
		return true
	}
	last := v.get(r.Read - 1)
	return last != nil && last.ID == r.Seen
}

// settle returns a valid record, with its index updated by the changes that its writer had not read. A change counts if none of
// those has the same name.
func (v *view) settle(at int64) *record {
	r, before := v.get(at), len(v.missing)
	if r == nil || r.settled {
		return r
	}
	index, doc := map[fork]branch{}, r.Was
	maps.Copy(index, r.Index)
	if r.Read < r.at {
		v.get(r.Read - 1) // valid will ask for it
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
	r.Index, r.doc, r.settled = index, doc, true
	return r
}

// dead reports whether there is no document behind the forks after this level.
func (v *view) dead(index map[fork]branch, level int) bool {
	for f, b := range index {
		if f.level() > level && b.At >= v.start && !b.Dead {
			return false
		}
	}
	return true
}

// root returns the last valid record. Its index leads to all others.
func (v *view) root() *record {
	for at, old := v.end-1, 0; at >= v.start; at-- {
		if v.gap.from <= at && at < v.gap.to {
			at = v.gap.from
			continue
		}

		r := v.get(at)
		if r != nil && v.valid(r) {
			return v.settle(at)
		}
		if r != nil && r.old {
			old++
		}
		if old > mostOldRecords {
			v.buried = true
			break
		}

		if len(v.missing) > 0 {
			for i := at - 1; i > at-32; i-- { // which will be asked for next
				v.get(i)
			}
			break
		}
	}
	return nil
}

// walk returns the records on the way from the root to a name. Each is the last one that shares some letters with it.
func (v *view) walk(name string) (steps []*record) {
	for r := v.root(); r != nil; {
		steps = append(steps, r)
		next, ok := r.Index[forkOf(r.name, name)]
		if !ok || next.At < v.start {
			break
		}
		r = v.settle(next.At)
	}
	return steps
}

// last returns the last change of a name that counts, nil if there is none.
func (v *view) last(name string) *record {
	if steps := v.walk(name); len(steps) > 0 && steps[len(steps)-1].name == name {
		return v.get(steps[len(steps)-1].doc)
	}
	return nil
}

// change makes the record that changes a document.
func (v *view) change(name string, data []byte) *record {
	r := &record{name: name, data: data, mark: mark{ID: newID(), Read: v.end, Was: -1, Index: map[fork]branch{}}}
	if last := v.get(v.end - 1); last != nil {
		r.Seen = last.ID
	}
	level := 0
	for _, step := range v.walk(r.name) {
		to := forkOf(step.name, r.name)
		for f, b := range step.Index {
			if f.level() >= level && f.level() <= to.level() && f != to && b.At >= v.start && !(b.Dead && b.At < v.end-late) {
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
