package config

import (
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/holder"
)

// Limits of --ttl auto.
const (
	minAutoTTL  = 30 * time.Second
	maxAutoTTL  = 24 * time.Hour
	AutoTTLRuns = 100 // number of recent successes to consider
)

// WithTTL returns a copy of c with this TTL, and with defaults for heartbeat and grace derived from
// it.
func (c *Config) WithTTL(ttl time.Duration) *Config {
	n := *c
	n.TTL = ttl

	o := holder.Options{Heartbeat: c.Heartbeat, Grace: c.Grace}.ForTTL(ttl)
	n.Heartbeat = o.Heartbeat
	n.Grace = o.Grace

	return &n
}

// TTLFor returns the TTL that --ttl auto chooses: 1.5 times the 99th percentile (nearest rank) of
// the runs' durations, clamped to the limits above and rounded to milliseconds.
func TTLFor(runs []backends.Record) time.Duration {
	var took []time.Duration
	for _, run := range runs {
		if run.Duration != nil {
			took = append(took, *run.Duration)
		}
	}
	if len(took) == 0 {
		return holder.DefaultTTL
	}
	slices.Sort(took)
	p99 := took[(len(took)*99+99)/100-1]
	return min(max(p99+p99/2, minAutoTTL), maxAutoTTL).Round(time.Millisecond)
}
