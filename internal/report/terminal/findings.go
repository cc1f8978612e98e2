package terminal

import "github.com/lockrun/lockrun/backends"

// Findings prints the results of lockrun doctor. They are never truncated.
func Findings(p *Page, checks []backends.Check) {
	if p.asJSON {
		JSONLines(p, checks)
		return
	}
	t := &table{head: []string{"RESULT", "WHERE", "CHECK", "FINDING"}, colored: []int{0}}
	for _, k := range checks {
		result, finding := "ok", k.Cause
		if k.Remedy != "" {
			result, finding = "advice", finding+"; "+k.Remedy
		}
		if !k.OK {
			result = "FAILED"
		}
		t.row(result, k.Backend, k.Check, finding)
	}
	t.print(p)
}
