package sim

import (
	"strings"
	"testing"
	"time"

	"github.com/lockrun/lockrun/internal/client/storeset"
)

func TestRivalScenarios(t *testing.T) {
	const long = 45 * time.Minute

	flush := Outage{At: 10 * s, For: 1 * ms, Loses: 10 * s}
	first, second := Run{TTL: long, Job: 5 * time.Minute}, Run{At: 20 * s, Host: "b", TTL: long, Job: 3 * time.Minute}
	edit := func(r Run, change func(*Run)) Run { change(&r); return r }

	slots := func(r *Run) { r.Slots = 3 }
	named := func(r *Run) { r.RunID = "x" }
	namedSlots := func(r *Run) { r.Slots, r.RunID = 3, "x" }
	brief := func(r *Run) { r.Job = 20 * s }

	for _, c := range []struct {
		name, outcomes string
		duplicates     int
		stores         []Store
		steps          []Step
	}{
		{"a rival stops the job", "lost succeeded", 1, nil, []Step{first, flush, second}},
		{"a rival with the same run id stops a job with slots", "lost succeeded", 1, nil,
			[]Step{edit(first, namedSlots), flush, edit(second, namedSlots)}},
		{"a rival on an additional key stops the job", "lost succeeded", 0, nil,
			[]Step{edit(first, func(r *Run) { r.With = "web" }), flush, edit(second, func(r *Run) { r.Key = "web" })}},
		{"the first copy finishes before it notices its rival", "succeeded succeeded", 1, nil,
			[]Step{edit(first, func(r *Run) { r.Job = 30 * s }), flush, second}},
		{"a rival ends between two reads, and only its minimum hold remains", "succeeded succeeded", 1, nil,
			[]Step{first, flush, edit(second, func(r *Run) { r.Job, r.Hold = 1*s, time.Hour })}},
		{"a success is reported after its repetition has started", "succeeded succeeded", 1, nil, []Step{
			Run{RunID: "x", Job: 1 * s, Mishap: Mishap{Harm: Cut, After: 500 * ms, For: 30 * s}},
			Run{At: 10 * s, Host: "b", RunID: "x"}}},

		{"the lease is merely missing", "succeeded", 0, nil, []Step{first, flush}},
		{"the store returns to a snapshot with an earlier run's lease", "succeeded succeeded", 0, nil, []Step{
			Run{TTL: long, Job: 3 * s}, edit(first, func(r *Run) { r.At = 5 * s }), Outage{At: 10 * s, For: 1 * ms, Loses: 8 * s}}},
		{"another run takes the same slot", "succeeded succeeded", 0, nil, []Step{edit(first, slots), flush, edit(second, slots)}},
		{"another job takes the same slot of an additional key", "succeeded succeeded", 0, nil, []Step{
			edit(first, func(r *Run) { r.With = "web=3" }), flush, edit(second, func(r *Run) { r.Key, r.With = "job", "web=3" })}},
		{"an unlocked job has no successor", "lost", 0, nil, []Step{first, Command{At: 10 * s, Verb: Unlock}}},
		{"an operator unlocks a run and restarts it", "lost succeeded", 0, nil,
			[]Step{edit(first, named), Command{At: 10 * s, Verb: Unlock}, edit(second, named)}},
		{"an operator marks a run whose lease is missing as done", "succeeded", 0, nil,
			[]Step{edit(first, named), flush, Command{At: 20 * s, Verb: Done, RunID: "x"}}},
		{"a job may continue without its lease", "succeeded succeeded", 0, nil,
			[]Step{edit(first, func(r *Run) { r.Continues = true }), flush, edit(second, brief)}},
		{"a second store refuses the other run", "succeeded skipped", 0, []Store{{}, {}}, []Step{first, flush, second}},
		{"the fallback refuses the other run", "succeeded skipped", 0, []Store{{}, {Role: storeset.Fallback}}, []Step{first, flush, second}},
		{"a standby takes over from a frozen lockrun", "lost succeeded", 0, nil, []Step{
			Run{RunID: "x", Job: 60 * s, Mishap: Mishap{Harm: Freeze, After: 3 * s, For: 30 * s}},
			Run{At: 1 * s, Host: "b", RunID: "x", Standby: 60 * s, Job: 40 * s}}},
		{"a job reports after the next run has started", "succeeded succeeded", 0, nil, []Step{
			Run{RunID: "x", Job: 1 * s, Mishap: Mishap{Harm: Cut, After: 500 * ms, For: 30 * s}},
			Run{At: 10 * s, Host: "b", RunID: "y", Job: 40 * s}}},
		{"a failed attempt reports after its retry", "failed succeeded", 0, nil, []Step{
			Run{RunID: "x", Job: 1 * s, Fails: true, Mishap: Mishap{Harm: Cut, After: 500 * ms, For: 30 * s}},
			Run{At: 10 * s, Host: "b", RunID: "x"}}},
	} {
		t.Run(c.name, func(t *testing.T) {
			result := Play(t, Plan{Stores: c.stores, Steps: c.steps})

			outcomes, reported := strings.Join(result.Outcomes, " "), result.Reached["a duplicate is reported"]
			if len(result.Violations) > 0 || outcomes != c.outcomes || reported != c.duplicates {
				t.Errorf("%v: got %q, with %d duplicates; want %q with %d", result.Violations, outcomes, reported, c.outcomes, c.duplicates)
			}
		})
	}
}
