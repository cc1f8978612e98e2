package web

import (
	"fmt"
	"strings"
	"time"

	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/core/roster"
)

// addHosts adds the hosts of one key, and the drains that are in effect, to f.
func addHosts(f roster.Fleet, e *core.Entry, hosts []roster.Host) {
	for _, rule := range e.Drains {
		if rule.Until.IsZero() || rule.Until.After(e.At) {
			f.AddDrain(rule)
		}
	}

	f.AddJob(e.Key, hosts)
}

// describeAbsentHosts returns one sentence that lists the silent hosts and one that lists the
// drained hosts, omitting an empty list.
func describeAbsentHosts(f roster.Fleet) (text string) {
	for _, state := range []roster.State{roster.Silent, roster.Drained} {
		if holders := f.In(state); len(holders) > 0 {
			text += fmt.Sprintf(" %s: %s.", upper(string(state)), fewNames(holders))
		}
	}
	return text
}

// describeHost returns two lines about a host. absence is empty if the host is active.
func describeHost(m *roster.Member, now time.Time) (absence, detail string) {
	if !m.LastAsked.IsZero() {
		detail = "Last seen " + moment(m.LastAsked, now)
	}

	switch m.State {
	case roster.Silent:
		absence = "No longer trying to run " + fewNames(m.SilentIn)
	case roster.Drained:
		absence = "Drained by " + m.Drain.By
		if !m.Drain.Until.IsZero() {
			absence += " until " + clock(m.Drain.Until, now)
		}
		detail = strings.TrimSuffix("Since "+clock(m.Drain.Since, now)+": "+m.Drain.Reason, ": ")
	}

	return absence, detail
}
