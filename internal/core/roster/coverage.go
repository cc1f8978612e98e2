package roster

import (
	"slices"
	"time"

	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/schedule"
)

// Coverage finds the jobs that are missing on a host, for example because a crontab change was not
// deployed there.
//
// Hosts that share a store need not share a crontab. A job therefore counts as missing only if a
// peer runs it and it has been requested since the host joined. A peer is a host with which this
// host has a job in common.
type Coverage struct {
	jobs   []coveredJob
	joined map[string]time.Time // when each holder first became a member of any job
}

type coveredJob struct {
	key    string
	asked  time.Time       // the latest request by any holder
	active []string        // members in the state Active
	known  map[string]bool // all holders with a request, including non-members
}

// AddJob adds one key. hosts must be the result of [Hosts] for e.
func (c *Coverage) AddJob(e *core.Entry, hosts []Host) {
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

func (c *Coverage) noteJoined(h core.Attendance) {
	if c.joined == nil {
		c.joined = map[string]time.Time{}
	}

	if first, known := c.joined[h.Holder]; !known || h.Joined.Before(first) {
		c.joined[h.Holder] = h.Joined
	}
}

// LackedBy returns the keys of the jobs that are missing on holder.
func (c *Coverage) LackedBy(holder string) (keys []string) {
	// Fast path: in most fleets, every host has every job.
	if !slices.ContainsFunc(c.jobs, func(job coveredJob) bool { return !job.known[holder] }) {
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
