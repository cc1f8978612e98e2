package state

import (
	"time"

	"github.com/lockrun/lockrun/backends"
)

// Pause keeps the key from being granted.
type Pause struct {
	By     string    `json:"by"`
	Reason string    `json:"reason,omitempty"`
	At     time.Time `json:"at"`
	Until  time.Time `json:"until,omitzero"`

	Bulk    bool `json:"bulk,omitempty"` // without it, the pause has to be resumed by name
	unknown unknown
}

// Paused reports whether a pause lasts. With an uncertain clock it rather lasts too long.
func (d *Document) Paused(at Moment) bool {
	return d.Pause != nil && (d.Pause.Until.IsZero() || at.Early.Before(d.Pause.Until))
}

func (d *Document) pausedError(at Moment) *backends.HeldError {
	p := d.Pause
	h := &backends.HeldError{Key: d.Key, Holder: p.By, Since: p.At, Until: p.Until, Paused: true, Reason: p.Reason}
	if !p.Until.IsZero() {
		h.Left = max(0, p.Until.Sub(at.Now))
	}
	return h
}

// SetPause pauses the key, and replaces an earlier pause.
func (d *Document) SetPause(p backends.Pause, at Moment) {
	d.EndPause(at)
	d.Pause = &Pause{By: p.By, Reason: p.Reason, At: at.Now, Bulk: p.Bulk}
	if p.For > 0 {
		d.Pause.Until = at.Now.Add(p.For)
	}
	d.Did = "paused by " + p.By
}

// Resume ends the pause, or returns backends.ErrNotHeld.
func (d *Document) Resume(at Moment) error {
	if !d.Paused(at) {
		return backends.ErrNotHeld
	}
	d.EndPause(at)
	d.Did = "resumed"
	return nil
}

// EndPause remembers the last few pauses, so that somebody who asks why a job did not run can see it.
func (d *Document) EndPause(at Moment) {
	const most = 8
	if d.Pause == nil {
		return
	}
	if d.Paused(at) {
		d.Pause.Until = at.Now
	}
	d.Pauses, d.Pause = append(d.Pauses, *d.Pause), nil
	d.Pauses = d.Pauses[max(0, len(d.Pauses)-most):]
}

func (d *Document) pastPauses(at Moment) (all []backends.PastPause) {
	past := d.Pauses
	if d.Pause != nil && !d.Paused(at) {
		past = append(past[:len(past):len(past)], *d.Pause)
	}
	for _, p := range past {
		all = append(all, backends.PastPause{By: p.By, Reason: p.Reason, From: p.At, To: p.Until})
	}
	return all
}
