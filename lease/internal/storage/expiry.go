package storage

import (
	"fmt"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// minLifetime is how long a server must keep a document after its last write. Some servers, such as
// Kafka, delete old documents, and could thereby lose completed run ids and indefinite pauses. On
// those servers, each run rewrites the documents that it reads, so a week is enough for a daily
// job.
const minLifetime = 7 * 24 * time.Hour

// CheckLeaseLasts returns an error if the server's retention is too short for the lease. It returns
// a warning if the server may delete the record of a completed run id too early.
func (c *Client) CheckLeaseLasts(r backends.Request) (warning string, err error) {
	store := c.Can.expiring
	if store == nil {
		return "", nil
	}

	if err := c.requireLifetime("this lease", max(r.TTL, r.HoldAtLeast, r.LockDelay)); err != nil {
		return "", err
	}

	if r.RunID != "" {
		if err := c.requireLifetime("the record of a completed run", min(c.Retention.DoneAge, minLifetime)); err != nil {
			return "", err
		}
	}

	switch age, bySize := store.Retention(); {
	case bySize:
		warning = "drops records to save space, so it may lose leases, pauses and records of completed runs;"
	case r.RunID != "" && age > 0 && age < c.Retention.DoneAge:
		warning = "keeps records for only " + inDays(age) + ", after which a completed run may be repeated; lower done_days, or"
	default:
		return "", nil
	}

	return fmt.Sprintf("%s %s %s", c.Name(), warning, store.RetentionRemedy(c.Retention.DoneAge)), nil
}

// CheckPauseLasts returns an error if the server deletes old documents too soon for pause p. The
// server must keep them for the length of the pause or for minLifetime, whichever is shorter.
func (c *Client) CheckPauseLasts(p backends.Pause) error {
	if p.For == 0 {
		return c.requireLifetime("a pause without --for", minLifetime)
	}

	return c.requireLifetime("this pause", min(p.For, minLifetime))
}

func (c *Client) requireLifetime(what string, needed time.Duration) error {
	store := c.Can.expiring
	if store == nil {
		return nil
	}

	age, _ := store.Retention()
	if age == 0 || age >= needed {
		return nil
	}

	cause := fmt.Sprintf("the store keeps records for only %s, but %s must be kept for %s", inDays(age), what, inDays(needed))

	return backends.Permanent(cause, store.RetentionRemedy(max(needed, c.Retention.DoneAge)))
}

// inDays formats d, using the form "7d" for a whole number of days.
func inDays(d time.Duration) string {
	const day = 24 * time.Hour
	if d%day != 0 {
		return d.String()
	}

	return fmt.Sprintf("%dd", d/day)
}
