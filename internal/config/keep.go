package config

import (
	"slices"

	"github.com/lockrun/lockrun/backends"
)

// ResolveJobKeep fills in JobKeep with the retention that a run of each configured job would use.
func (in *Input) ResolveJobKeep() {
	s := in.s
	s.cfg.JobKeep = map[string]backends.Keep{}

	for _, f := range s.files {
		for key := range f.jobs {
			if len(s.problems) == 0 { // avoid reporting an invalid setting once per job
				s.cfg.JobKeep[key] = s.keepOf(key)
			}
		}
	}
}

func (s *resolver) keepOf(key string) backends.Keep {
	job := *s
	job.job, job.cfg, job.chosen = key, &Config{}, layer{}

	for i := range Options {
		if slices.Contains([]string{"history-keep", "history-days", "done-days"}, Options[i].Name) {
			job.resolveOption(&Options[i])
		}
	}

	s.problems = job.problems
	return job.cfg.Keep
}
