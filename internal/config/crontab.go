package config

import "path/filepath"

// Call is what a command line says by itself, without variables and files.
type Call struct {
	Verb, Key, Schedule string
	Command             []string
}

// Inspect parses a command line that stands in a crontab, without the program name.
func Inspect(argv []string) (Call, error) {
	w, err := parseArgs(argv)
	s := &resolver{commandLine: w}

	return Call{Verb: w.verb.Name, Key: s.written("key"), Schedule: s.written("schedule"), Command: w.args}, err
}

// jobFlags returns the flags of the command line that crontab passes on to each job.
func (s *resolver) jobFlags() (words []string) {
	for _, o := range FindVerb("run").Flags() {
		flag := o.Flag()
		if o.Short != "" {
			flag = "-" + o.Short
		}

		for _, value := range s.options[o.Name] {
			if whole, err := filepath.Abs(value); err == nil && o.Arg == "FILE" {
				value = whole // cron starts in another folder
			}

			switch {
			case o.Arg != "":
				words = append(words, flag, value)
			case value == "true":
				words = append(words, flag)
			default:
				words = append(words, flag+"="+value)
			}
		}
	}
	return words
}
