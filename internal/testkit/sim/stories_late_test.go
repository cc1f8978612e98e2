package sim

import "testing"

func TestStoriesOfLateReports(t *testing.T) {
	tell(t, []story{
		{"a run waits for a late report before it says that no attempt is left", "succeeded done",
			Plan{Steps: []Step{
				Run{RunID: "x", Attempts: 1, Job: 2 * s},
				Run{At: 500 * ms, Host: "b", RunID: "x", Attempts: 1, Standby: 600 * s},
				Outage{At: 1 * s, For: 20 * s},
			}}},
	})
}
