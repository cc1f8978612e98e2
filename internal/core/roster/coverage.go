package roster

import (
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/schedule"
)

// Coverage finds the jobs that a host lacks, as after a change of a crontab that has not reached it.
//
// Hosts that share a store need not share a crontab. So a host lacks only the jobs of those with which it has one in common.
// And it lacks only those that they have asked for since it joined.
type Coverage struct {
	jobs   []coveredJob
	joined map[string]time.Time // by holder: since when it takes part in any job
}

type coveredJob struct {
	key    string
	asked  time.Time       // when a holder last did
	active []string        // the holders that take part, and are not silent
	known  map[string]bool // also those that have only begun to ask
}

// AddJob takes in one key, with the result of [Hosts].
func (c *Coverage) AddJob(e *backends.Entry, hosts []Host) {
	if len(hosts) == 0 {
		return
	}

	job := coveredJob{key: e.Key, known: map[string]bool{}}
	for _, h := range Of(e).Hosts {
		if !h.Asked.IsZero() {
			job.known[h.Holder], job.asked = true, schedule.Latest(job.asked, h.Asked)
		}
		if h.Member {
			c.noteJoined(h)
		}
	}
	for _, h := range hosts {
		if h.State == Active {
			job.active = append(job.active, h.Holder)
		}
	}
	c.jobs = append(c.jobs, job)
}

func (c *Coverage) noteJoined(h backends.Attendance) {
	if c.joined == nil {
		c.joined = map[string]time.Time{}
	}

	if first, known := c.joined[h.Holder]; !known || h.Joined.Before(first) {
		c.joined[h.Holder] = h.Joined
	}
}

// LackedBy returns the keys of the jobs that a holder lacks.
func (c *Coverage) LackedBy(holder string) (keys []string) {
	if !slices.ContainsFunc(c.jobs, func(job coveredJob) bool { return !job.known[holder] }) { // as in most fleets
		return nil
	}

	peers := map[string]bool{}
	for _, job := range c.jobs {
		if !job.known[holder] {
			continue
		}
		for _, other := range job.active {
			peers[other] = true
		}
	}

	for _, job := range c.jobs {
		absent := !job.known[holder] && job.asked.After(c.joined[holder])
		if absent && slices.ContainsFunc(job.active, func(other string) bool { return peers[other] }) {
			keys = append(keys, job.key)
		}
	}
	return keys
}
