package kafka

import (
	"context"
	"errors"
)

// copyProof is the number of consecutive displaced changes that identify a copy of the topic.
//
// A change is displaced if the last record that its writer had read still precedes it, but at
// another offset than Read-1. Mirroring displaces every change after the first record that it
// omits or duplicates. In the original topic, a change is displaced only if a failover lost that
// record and its writer resent it, which can happen to many records together if the topic is busy.
//
// Displaced changes therefore count only if they moved by the same distance and each writer had
// read the previous change. For that to happen in the original topic, every one of these writers
// must still be waiting for its response while the next completes a round trip, and all of them
// must then resend in the original order, with no other record in between.
const copyProof = 4

// copyDetector recognises a copy of the topic from the records after the last valid change.
type copyDetector struct {
	readers map[string]*record // by Seen, the earliest change that was not found at its offset
	chains  map[int64]chain    // by the distance that the records have moved
}

// chain is a sequence of displaced changes, each of whose writers had read the previous change.
type chain struct {
	length int
	seenAt int64 // offset of the last record that the writer of the earliest change had read
}

// proves reports whether r completes the proof of a copy. It must be called for the records in
// descending order, and not for a valid change.
func (d *copyDetector) proves(v *view, r *record) bool {
	if change := d.readers[r.ID]; change != nil {
		delete(d.readers, r.ID)

		distance := r.at - (change.Read - 1)
		if c := d.chains[distance]; c.length == 0 || change.at <= c.seenAt {
			d.chains[distance] = chain{length: c.length + 1, seenAt: r.at}
			if c.length+1 == copyProof {
				return true
			}
		}
	}

	if r.name != "" && r.Seen != "" && !v.seenInPlace(r) {
		if d.readers == nil {
			d.readers, d.chains = map[string]*record{}, map[int64]chain{}
		}
		d.readers[r.Seen] = r
	}

	return false
}

// checkOriginal returns an error only if the topic is a copy. It ignores other errors, because the
// user who runs init need not have permission to read the topic. The caller must have exclusive use
// of the store.
func (s *Store) checkOriginal(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, s.timeout)
	defer cancel()

	_, err := s.sync(ctx, nil)
	if err == nil {
		err = s.find(ctx, func(v *view) { v.root() })
	}
	if errors.Is(err, errCopy) {
		return err
	}

	return nil
}
