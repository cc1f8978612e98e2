package kafka

import (
	"fmt"
	"math"
	"strconv"
	"time"
)

const day = 24 * time.Hour

// retention says when the topic drops records.
type retention struct {
	age    time.Duration // 0: never
	bySize bool
}

// retentionOf returns nil if the user may not see the settings.
func retentionOf(settings map[string]string) *retention {
	ms, err := strconv.ParseInt(settings["retention.ms"], 10, 64)
	if err != nil {
		return nil
	}

	size, err := strconv.ParseInt(settings["retention.bytes"], 10, 64)
	r := &retention{bySize: err == nil && size >= 0 && size < math.MaxInt64}
	if 0 <= ms && ms < time.Duration(math.MaxInt64).Milliseconds() {
		r.age = time.Duration(max(ms, 1)) * time.Millisecond
	}

	return r
}

// Retention returns how long the topic keeps a record, 0 if for ever or not known, and whether it has a size limit too.
// Package lease refuses what would not last.
func (s *Store) Retention() (age time.Duration, bySize bool) {
	if r := s.retention.Load(); r != nil {
		return r.age, r.bySize
	}

	return 0, false
}

// RetentionRemedy says how to make the topic keep records for this long.
func (s *Store) RetentionRemedy(age time.Duration) string {
	return s.alter(fmt.Sprintf("retention.ms=%d", (age+day).Milliseconds()), "retention.bytes=-1")
}

// fading reports whether a document has to be written again, because its record is halfway to being dropped.
func (s *Store) fading(r *record, now time.Time) bool {
	if r == nil || r.data == nil {
		return false
	}

	limit := s.retention.Load()
	if limit == nil {
		limit = &retention{age: 7 * day, bySize: true} // Kafka's default age, and any size
	}

	age, v := now.Sub(r.time), &s.view
	inOlderHalf := v.start > 0 && r.at-v.start < v.end-r.at

	return limit.age > 0 && age > limit.age/2 || limit.bySize && inOlderHalf && age > time.Minute
}
