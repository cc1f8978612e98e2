package lease

import (
	"fmt"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// expiring is implemented by stores whose server drops old documents by itself, like a topic of Kafka.
type expiring interface {
	// Retention returns how long a document lasts after it was written: 0 if for ever, or if that is not known. bySize says
	// that it may be dropped earlier to save space. It reports what the last answer showed, and does not use the network.
	Retention() (age time.Duration, bySize bool)

	// RetentionRemedy says how to make documents last for this long.
	RetentionRemedy(age time.Duration) string
}

// minRetention is the least that done-marks and endless pauses need. The store rewrites the documents that runs read, so a
// week keeps those of a daily job for ever.
const minRetention = 7 * 24 * time.Hour

// checkRetention refuses a lease that the store would forget. It warns if a done-mark may be forgotten before its time.
func (b *backend) checkRetention(r backends.Request) (warning string, err error) {
	store, ok := b.store.(expiring)
	if !ok {
		return "", nil
	}

	if err := b.requireRetention("this lease", max(r.TTL, r.HoldAtLeast)); err != nil {
		return "", err
	}

	if r.RunID != "" {
		if err := b.requireRetention("a done-mark", min(b.keep.DoneAge, minRetention)); err != nil {
			return "", err
		}
	}

	switch age, bySize := store.Retention(); {
	case bySize:
		warning = "drops records to save space, so it may forget leases, pauses and done runs;"
	case r.RunID != "" && age > 0 && age < b.keep.DoneAge:
		warning = "keeps records for only " + inDays(age) + ", so a done run may then run again; lower done_days, or"
	default:
		return "", nil
	}

	return fmt.Sprintf("%s %s %s", b.Name(), warning, store.RetentionRemedy(b.keep.DoneAge)), nil
}

// checkPauseRetention refuses a pause that the store would forget.
func (b *backend) checkPauseRetention(p backends.Pause) error {
	if p.For == 0 {
		return b.requireRetention("a pause without --for", minRetention)
	}

	return b.requireRetention("this pause", min(p.For, minRetention))
}

func (b *backend) requireRetention(what string, needed time.Duration) error {
	store, ok := b.store.(expiring)
	if !ok {
		return nil
	}

	age, _ := store.Retention()
	if age == 0 || age >= needed {
		return nil
	}

	cause := fmt.Sprintf("it keeps records for only %s, and %s needs %s", inDays(age), what, inDays(needed))

	return backends.Permanent(cause, store.RetentionRemedy(max(needed, b.keep.DoneAge)))
}

// inDays writes whole days as the options do.
func inDays(d time.Duration) string {
	const day = 24 * time.Hour
	if d%day != 0 {
		return d.String()
	}

	return fmt.Sprintf("%dd", d/day)
}
