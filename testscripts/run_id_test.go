package testscripts

import (
	"regexp"
	"slices"
)

// checkRunIDReports checks that history and logs find a run id that is older than the newest run.
func (h *host) checkRunIDReports() {
	for _, id := range []string{"older", "newer"} {
		h.lockrun(3, "--key", "reported", "--run-id", id, "--keep-output", "1KB", "-c", "echo "+id+"; exit 3")
	}
	h.lockrun(0, "done", "reported", "--run-id", "older")
	h.lockrun(0, "forget", "reported", "--run-id", "older")

	table := h.lockrun(0, "history", "reported", "--run-id", "older").stdout()
	outcomes := regexp.MustCompile(`(?m)^\S+Z +reported +(\w+)`).FindAllStringSubmatch(table, -1)

	var got []string
	for _, match := range outcomes {
		got = append(got, match[1])
	}
	slices.Sort(got) // some stores' clocks have a resolution of one second
	if !slices.Equal(got, []string{"failed", "forgotten", "succeeded"}) {
		h.t.Errorf("the history of the run id is:\n%s", table)
	}

	if output := h.lockrun(0, "logs", "reported", "--run-id", "older").stdout(); output != "older\n" {
		h.t.Errorf("the output of the run id is %q", output)
	}
}
