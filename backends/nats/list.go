package nats

import (
	"context"
	"maps"
	"math"
	"slices"
	"time"
)

// The stream's index of subjects is the fastest and most current listing, but the server sends it in
// pages of 100,000, and cannot be asked for smaller ones. A leaf node drops its link to the hub, for
// all of its clients, if such a page exceeds its max_payload. Behind a leaf node, a long listing
// therefore comes from consumers, which send one message per subject.

const (
	// maxNameLength is the limit that backends.Store sets.
	maxNameLength = 850

	// streamPage is the number of messages that one consumer sends. They are never acknowledged,
	// which stops the consumer before it can overflow a slow link or the subscription's buffer.
	streamPage = 10000

	// streamIdleTime is how long a consumer waits before it reports that it has nothing to send.
	streamIdleTime = 250 * time.Millisecond
)

// List implements backends.Store.
func (s *Store) List(ctx context.Context, prefix string) (names []string, err error) {
	_, err = s.withLink(ctx, func(l link) error {
		subjects, err := s.subjects(l, s.subject(prefix)+">")

		names = nil // withLink may retry
		for _, subject := range subjects {
			names = append(names, toName.Replace(subject[len(s.subject("")):]))
		}
		return err
	})

	return names, err
}

// subjects returns the stream's subjects that match filter.
func (s *Store) subjects(l link, filter string) ([]string, error) {
	if hasJetStream, _ := l.ConnectedServerJetStream(); hasJetStream && (s.domain == "" || s.domain == l.ConnectedDomain()) {
		return l.indexed(filter) // no leaf node is in between
	}

	count, err := l.count(filter)
	if err != nil || count == 0 {
		return nil, err
	}

	// Estimate the size from as many subjects as are certain to fit, because a consumer needs a
	// permission that a user who only reads may lack.
	if safe := l.subjectsPerResponse(len(s.subject("")) + maxNameLength); count > safe {
		sample, err := l.index(filter, count-safe)
		if err != nil {
			return nil, err
		}

		longest := 0
		for subject := range sample.State.Subjects {
			longest = max(longest, len(subject))
		}
		if longest == 0 || count > l.subjectsPerResponse(longest) {
			return l.streamed(filter, count)
		}
	}

	return l.indexed(filter)
}

// subjectsPerResponse returns how many subjects of this length fit into a response. It leaves room
// for the stream's configuration, and for subjects that are added after they have been counted.
func (l link) subjectsPerResponse(length int) int {
	return int(l.MaxPayload()) * 9 / 10 / (length + len(`"":1,`))
}

// index returns a page of the sorted subjects that match filter, and their total number.
func (l link) index(filter string, offset int) (reply, error) {
	return l.callAPI("STREAM.INFO", object{"subjects_filter": filter, "offset": offset})
}

func (l link) count(filter string) (int, error) {
	r, err := l.index(filter, math.MaxInt32)
	return r.Total, err
}

func (l link) indexed(filter string) (subjects []string, _ error) {
	for {
		r, err := l.index(filter, len(subjects))
		if subjects = slices.AppendSeq(subjects, maps.Keys(r.State.Subjects)); err != nil || len(subjects) >= r.Total {
			return subjects, err
		}
	}
}

// streamed lists the subjects with consumers. count is their number in the index.
//
// A consumer reports neither a failed read of the disk nor that its replica lags, so the result
// must be as long as the index was before or after it.
func (l link) streamed(filter string, count int) ([]string, error) {
	for range 4 {
		found := map[string]bool{}
		for next := uint64(1); next > 0; {
			var err error
			if next, err = l.streamFrom(next, filter, found); err != nil {
				return nil, err
			}
		}

		before := count
		var err error
		if count, err = l.count(filter); err != nil || len(found) >= min(before, count) {
			return slices.Collect(maps.Keys(found)), err
		}
	}

	return nil, unreadable()
}

// streamFrom adds to found the subjects of up to streamPage messages, from the sequence number
// first on. It returns the number at which to continue, or 0 at the end.
func (l link) streamFrom(first uint64, filter string, found map[string]bool) (next uint64, _ error) {
	messages, err := l.consume(filter, object{"deliver_policy": "by_start_sequence", "opt_start_seq": first, "headers_only": true,
		"ack_policy": "all", "max_ack_pending": streamPage, "idle_heartbeat": streamIdleTime})
	defer messages.Unsubscribe()
	if err != nil {
		return 0, err
	}

	for range streamPage {
		m, err := messages.NextMsgWithContext(l.ctx)
		if err != nil || m.Header.Get("Status") != "" { // a heartbeat
			return 0, err
		}
		found[m.Subject] = true

		about, err := m.Metadata()
		if err != nil || about.NumPending == 0 {
			return 0, err
		}
		next = about.Sequence.Stream + 1
	}

	return next, nil
}
