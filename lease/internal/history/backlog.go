package history

import (
	"bytes"
	"compress/flate"
	"encoding/json"
	"slices"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
)

// backlog holds the records that a batch of cursors had loaded when the merge closed them, sorted
// and compressed. Without it, keys that run at the same times would each be read again for every
// record.
type backlog struct {
	next      backends.Record
	rest      *json.Decoder
	remaining int // the number of records in rest
}

// exactRecord lacks the JSON methods of backends.Record, which omit some fields and round others.
type exactRecord backends.Record

// newBacklog sorts and stores records, of which there must be at least one.
func newBacklog(records []backends.Record) (*backlog, error) {
	slices.SortStableFunc(records, core.NewestFirst)

	var packed bytes.Buffer
	compressor, _ := flate.NewWriter(&packed, flate.BestSpeed) // fails only for an invalid level
	encoder := json.NewEncoder(compressor)
	for _, rec := range records[1:] {
		if err := encoder.Encode(exactRecord(rec)); err != nil {
			return nil, err
		}
	}
	err := compressor.Close()

	rest := json.NewDecoder(flate.NewReader(bytes.NewReader(bytes.Clone(packed.Bytes()))))
	return &backlog{next: records[0], rest: rest, remaining: len(records) - 1}, err
}

// advance replaces b.next with the following record, and reports whether there was one.
func (b *backlog) advance() (more bool, _ error) {
	if b.remaining == 0 {
		return false, nil
	}

	b.next = backends.Record{}
	b.remaining--
	return true, b.rest.Decode((*exactRecord)(&b.next))
}

// bookmark returns the position of b in the merge.
func (b *backlog) bookmark() bookmark {
	return bookmark{key: b.next.Key, refusals: b.next.Outcome.Refusal(), at: b.next.EndedAt, backlog: b}
}
