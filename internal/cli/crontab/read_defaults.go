package crontab

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/lockrun/lockrun/internal/config"
)

// defaults holds the options of all "# lockrun: defaults" directives above a job. A later directive
// overrides only the options that it names.
type defaults struct {
	line  int // line of the last directive; 0 if there is none
	flags config.Flags
}

var defaultsForm = pattern(`(?i)^#\s*lockrun:\s*defaults\b\s*(.*)$`)

// defaultsIn returns the options of a comment that matches defaultsForm.
func defaultsIn(comment string) (config.Flags, error) {
	if len(comment) > maxCommand {
		return nil, errTooLong
	}

	flags, err := optionsIn(defaultsForm().FindStringSubmatch(comment)[1])
	switch {
	case err != nil:
		return nil, err
	case len(flags) == 0:
		return nil, errors.New(`the defaults comment has no options; add some, as in "# lockrun: defaults -b prod --timeout 1h"`)
	}

	for _, name := range slices.Sorted(maps.Keys(flags)) {
		if config.IsPerJob(name) {
			return nil, fmt.Errorf(`--%s is specific to one job, so it is not allowed in the defaults; write "# lockrun: --%[1]s ..." above each job`, name)
		}
	}
	return flags, nil
}

func (c *converter) readDefaults(d *defaults, line int, comment string) {
	flags, readErr := defaultsIn(comment)
	flags, sumErr := mergeOverEarlier(flags, d.flags)

	if err := cmp.Or(readErr, sumErr); err != nil && !c.lenient {
		c.fail(line, "%v", addLookalikeHint(comment, err))
	}
	*d = defaults{line: line, flags: flags}
}

// commandLine returns the job options that were passed to lockrun crontab.
func (o *Options) commandLine() config.Flags {
	if o.Prefix == "" {
		return o.Jobs.Flags
	}
	return config.Flags{"prefix": {o.Prefix}}.Over(o.Jobs.Flags)
}

// mergeFlags computes j's options. The command line overrides the defaults, and the job's own
// directive overrides both.
func (c *converter) mergeFlags(j *job) {
	j.common = c.commandLine().Over(j.defaults.flags)
	j.requested = j.directive.flags.Over(j.common)
	j.prefix = j.requested.Last("prefix")

	delete(j.requested, "prefix")
}
