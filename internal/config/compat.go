package config

import (
	"os"
	"path/filepath"
	"slices"
)

// reinterpretAsJob preserves the meaning of a line like "LOCKRUN_KEY=db lockrun migrate up", which
// ran the program migrate before lockrun had a subcommand of that name. It reparses argv as a run
// if a variable or a config file sets the key and the program is in PATH.
func (s *resolver) reinterpretAsJob(subcommands Commands, argv []string) (kept bool) {
	name := s.subcommand.Name
	if s.subcommand.Since != LaterRelease || len(s.settings(optionByKey("key"))) == 0 || !inPath(s.env, name) {
		return false
	}

	run, err := parseArgs(subcommands, append([]string{"run"}, argv...))
	if err != nil {
		return false
	}

	if !slices.Equal(run.options["config"], s.options["config"]) { // that --config belongs to the program
		s.commandLine, s.files, s.problems = run, nil, nil
		s.readFiles()
	}
	s.commandLine = run

	s.cfg.Warnings = append(s.cfg.Warnings, "running the program "+name+" as a job, because an environment variable or config file sets a key; "+
		"if you meant the program, put -- before its name; if you meant lockrun "+name+", unset the key")
	return true
}

func inPath(env []string, program string) bool {
	return slices.ContainsFunc(filepath.SplitList(Variable(env, "PATH")), func(dir string) bool {
		info, err := os.Stat(filepath.Join(dir, program))
		return err == nil && info.Mode().IsRegular() && info.Mode()&0o111 != 0
	})
}
