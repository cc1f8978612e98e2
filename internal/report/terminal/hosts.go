package terminal

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/lockrun/lockrun/internal/client/survey"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/core/roster"
)

// hostLine is one line of hosts --json. Its JSON fields are part of lockrun's stable interface.
type hostLine struct {
	Holder      string       `json:"holder"`
	LastAskedAt *string      `json:"last_asked_at"`
	Jobs        int          `json:"jobs"`
	State       roster.State `json:"state"`
	SilentIn    []string     `json:"silent_in"` // keys of the jobs in which the host is silent
	Reason      *string      `json:"reason"`    // why the host is drained
	Lacks       []string     `json:"lacks"`     // keys of the jobs that only other hosts run

	lastAsked time.Time
}

// HostSource is a [survey.Source] that can also list the drained hosts.
type HostSource interface {
	survey.Source
	Drains(ctx context.Context) []core.PauseRule
}

// Hosts prints the hosts that are members of scheduled jobs or are drained. It returns the hosts
// that are silent in any job.
func Hosts(ctx context.Context, from HostSource, cfg *config.Config, p *Page) (silent []string, _ error) {
	fleet, coverage := roster.Fleet{}, roster.Coverage{}

	var now time.Time
	for e, err := range from.Survey(ctx, core.Selection{Prefix: cfg.Prefix, Queues: true, Roster: roster.Always, History: roster.Unsummed}) {
		if err != nil {
			return nil, err
		}

		now = e.At
		hosts := roster.Hosts(e)
		fleet.AddJob(e.Key, hosts)
		coverage.AddJob(e, hosts)
	}

	for _, drain := range from.Drains(ctx) { // includes hosts that are members of no job
		fleet.AddDrain(drain)
	}

	var lines []*hostLine
	for _, holder := range fleet.Holders() {
		lines = append(lines, lineOfHost(fleet[holder], &coverage))
	}

	switch {
	case p.asJSON:
		JSONLines(p, lines)
	case len(lines) == 0:
		fmt.Fprintf(p, "no hosts yet in %s: a host is listed once it has tried to run a job at three consecutive scheduled times\n", from.Name())
	default:
		hostsTable(lines, now).print(p)
	}
	return fleet.In(roster.Silent), nil
}

func lineOfHost(m *roster.Member, coverage *roster.Coverage) *hostLine {
	l := &hostLine{Holder: m.Holder, Jobs: m.Jobs, State: m.State, SilentIn: append([]string{}, m.SilentIn...), lastAsked: m.LastAsked}
	if !m.LastAsked.IsZero() {
		l.LastAskedAt = timestamp(m.LastAsked)
	}

	l.Lacks = []string{}
	if m.Drain != nil { // a drained host requests no jobs, so its missing jobs are unknown
		l.Reason = new(drainReason(m.Drain))
	} else {
		l.Lacks = append(l.Lacks, coverage.LackedBy(m.Holder)...)
	}
	return l
}

func drainReason(rule *core.PauseRule) string {
	why := "by " + rule.By
	if !rule.Until.IsZero() {
		why += " until " + rule.Until.UTC().Format(time.RFC3339)
	}
	if rule.Reason != "" {
		why += ": " + rule.Reason
	}
	return why
}

func hostsTable(lines []*hostLine, now time.Time) *table {
	t := &table{head: []string{"HOLDER", "STATE", "LAST ASKED", "JOBS", "NOTE"}}
	t.shrink, t.optional, t.colored = t.columns("NOTE", "HOLDER"), t.columns("NOTE"), t.columns("STATE")

	for _, l := range lines {
		asked := ""
		if !l.lastAsked.IsZero() {
			asked = roughly(max(0, now.Sub(l.lastAsked))) + " ago"
		}
		t.row(l.Holder, string(l.State), asked, strconv.Itoa(l.Jobs), l.note())
	}
	return t
}

func (l *hostLine) note() string {
	switch {
	case l.Reason != nil:
		return *l.Reason
	case len(l.SilentIn) == l.Jobs && l.Jobs > 1:
		return "in all its jobs"
	}

	var parts []string
	if len(l.SilentIn) > 0 {
		parts = append(parts, "in "+fewKeys(l.SilentIn))
	}
	if len(l.Lacks) > 0 {
		parts = append(parts, "lacks "+fewKeys(l.Lacks))
	}
	return strings.Join(parts, "; ")
}

func fewKeys(all []string) string {
	const most = 5

	var keys []string
	for _, key := range all[:min(len(all), most)] {
		keys = append(keys, shownKey(key))
	}

	list := strings.Join(keys, ", ")
	if more := len(all) - most; more > 0 {
		list += fmt.Sprintf(" and %d more", more)
	}
	return list
}
