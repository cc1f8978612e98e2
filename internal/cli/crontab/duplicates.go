package crontab

import "strings"

// Twin is a job that one crontab has under a lock, and another without. Cron runs both lines.
type Twin struct {
	Key  string
	Line int // of the plain one
}

// Twins returns a function that finds the jobs of the converted crontab among the plain lines of another.
func Twins(converted string, o Options) func(other string) []Twin {
	jobOf := func(e *entry) [2]string { return [2]string{e.user, strings.Join(strings.Fields(e.command), " ")} }

	keys := map[[2]string]string{}
	locked, _ := entriesOf(converted, o)
	for _, e := range locked {
		if e.key != "" {
			keys[jobOf(e)] = e.key
		}
	}

	return func(other string) (twins []Twin) {
		entries, _ := entriesOf(other, o)
		for _, e := range entries {
			isPlain := e.plan != nil && e.plan.locked == nil && !e.isSkipped()
			if key := keys[jobOf(e)]; key != "" && isPlain {
				twins = append(twins, Twin{Key: key, Line: e.line})
			}
		}
		return twins
	}
}
