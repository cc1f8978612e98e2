package backoff

import (
	"time"

	"github.com/lockrun/lockrun/internal/storekit/jitter"
)

// Delays generates exponential delays that double from First up to Most. Jitter shortens each
// delay by up to half, so that hosts do not retry in lockstep.
type Delays struct{ First, Most, cur time.Duration }

// Next returns the next delay.
func (d *Delays) Next() time.Duration {
	if d.cur == 0 {
		d.cur = d.First
	}
	delay := d.cur/2 + jitter.N(d.cur/2+1)
	d.cur = min(2*d.cur, d.Most)
	return delay
}
