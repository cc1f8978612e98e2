package config

import "path/filepath"

// Call is what a command line says by itself, without variables and files.
type Call struct {
	Verb, Key, Schedule string
	Command             []string
}

// Inspect parses a command line that stands in a crontab, without the program name.
func Inspect(verbs Verbs, argv []string) (Call, error) {
	w, err := parseArgs(verbs, argv)
	s := &resolver{commandLine: w}

	return Call{Verb: w.verb.Name, Key: s.written("key"), Schedule: s.written("schedule"), Command: w.args}, err
}

// RunFlags returns the flags of the command line that are options of a run.
func (in *Input) RunFlags() (words []string) {
	for _, o := range Run.Flags() {
		flag := o.Flag()
		if o.Short != "" {
			flag = "-" + o.Short
		}

		for _, value := range in.s.options[o.Name] {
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
