package kafka

import (
	"fmt"
	"math"
	"strconv"
	"time"
)

const day = 24 * time.Hour

// retention describes when the topic deletes records.
type retention struct {
	age    time.Duration // 0 means no age limit
	bySize bool
}

// retentionOf parses the topic's settings. It returns nil if the user may not read them.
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

// Retention returns how long the topic keeps a record, or 0 if that is unlimited or unknown, and
// whether the topic also has a size limit. Package lease rejects an operation for which the
// retention is too short.
func (s *Store) Retention() (age time.Duration, bySize bool) {
	if r := s.retention.Load(); r != nil {
		return r.age, r.bySize
	}

	return 0, false
}

// RetentionRemedy returns instructions for making the topic keep records for at least age. It
// never shortens the retention, because other hosts may have a higher done_days.
func (s *Store) RetentionRemedy(age time.Duration) string {
	if r := s.retention.Load(); r != nil && (r.age == 0 || r.age >= age+day) {
		return s.alter("retention.bytes=-1")
	}

	return s.alter(fmt.Sprintf("retention.ms=%d", (age+day).Milliseconds()), "retention.bytes=-1")
}

// needsRewrite reports whether a document must be written again, because its record r is halfway to
// the topic's age or size limit.
func (s *Store) needsRewrite(r *record, now time.Time) bool {
	if r == nil || r.data == nil {
		return false
	}

	limit := s.retention.Load()
	if limit == nil {
		limit = &retention{age: 7 * day, bySize: true} // assume Kafka's default age, and a size limit
	}

	age, v := now.Sub(r.time), &s.view
	inOlderHalf := v.start > 0 && r.at-v.start < v.end-r.at

	return limit.age > 0 && age > limit.age/2 || limit.bySize && inOlderHalf && age > time.Minute
}
