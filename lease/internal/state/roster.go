package state

import (
	"encoding/json"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// DecodeRoster parses the key's host roster. It returns an empty roster if data is invalid, or was left behind when an
// older version forgot the key.
func (d *Document) DecodeRoster(data []byte) *backends.Roster {
	r := &backends.Roster{}
	if json.Unmarshal(data, r) != nil || r.Noted.Before(d.Beginning()) {
		return &backends.Roster{}
	}
	return r
}

// Beginning returns when the key was created or last forgotten, or the zero time if an older version has dropped those
// fields.
func (d *Document) Beginning() time.Time {
	if rev := max(d.Born, d.Forgot.Rev); rev > 0 {
		return time.UnixMicro(rev).UTC()
	}
	return time.Time{}
}
