package crontab

import "strings"

// Duplicate is a job that has a lock in one crontab and also appears without a lock in another.
// Cron runs both lines.
type Duplicate struct {
	Key  string
	Line int // number of the line without a lock
}

// Duplicates returns a function that finds the jobs of converted among the plain lines of another
// crontab.
func Duplicates(converted string, o Options) func(other string) []Duplicate {
	jobOf := func(e *entry) [2]string { return [2]string{e.user, strings.Join(strings.Fields(e.command), " ")} }

	keys := map[[2]string]string{}
	locked, _ := entriesOf(converted, o)
	for _, e := range locked {
		if e.key != "" {
			keys[jobOf(e)] = e.key
		}
	}

	return func(other string) (duplicates []Duplicate) {
		entries, _ := entriesOf(other, o)
		for _, e := range entries {
			isPlain := e.plan != nil && e.plan.locked == nil && !e.isSkipped()
			if key := keys[jobOf(e)]; key != "" && isPlain {
				duplicates = append(duplicates, Duplicate{Key: key, Line: e.line})
			}
		}
		return duplicates
	}
}
