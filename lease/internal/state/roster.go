package state

import (
	"encoding/json"
	"time"

	"github.com/lockrun/lockrun/internal/core"
)

// DecodeRoster parses the key's roster, the summary of its runs per host. It returns an empty
// roster if data is invalid or belongs to a deleted key of the same name. Early releases left the
// roster behind when they deleted a key.
func (d *Document) DecodeRoster(data []byte) *core.Roster {
	r := &core.Roster{}
	if json.Unmarshal(data, r) != nil || r.Noted.Before(d.Beginning()) {
		return &core.Roster{}
	}
	return r
}

// Beginning returns when the key was created, or when its data was last erased, whichever is later.
// It returns the zero time if both times are missing because an older version of lockrun rewrote
// the document.
func (d *Document) Beginning() time.Time {
	if rev := max(d.Born, d.Forgot.Rev); rev > 0 {
		return time.UnixMicro(rev).UTC()
	}
	return time.Time{}
}
