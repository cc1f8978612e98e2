package config

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
)

// checkSubcommandIsNoJob rejects a line like "LOCKRUN_KEY=db lockrun migrate up" if migrate is also
// a program in PATH, because the line may mean that program as a job.
func (s *resolver) checkSubcommandIsNoJob() error {
	name := s.subcommand.Name
	if !s.subcommand.MayBeProgram || len(s.settings(optionByKey("key"))) == 0 || !inPath(s.env, name) {
		return nil
	}

	return fmt.Errorf("%q is both a lockrun command and a program, and an environment variable or config file sets a key; "+
		"put -- before it if you meant the program, or unset the key if you meant lockrun %[1]s", name)
}

func inPath(env []string, program string) bool {
	return slices.ContainsFunc(filepath.SplitList(Variable(env, "PATH")), func(dir string) bool {
		info, err := os.Stat(filepath.Join(dir, program))
		return err == nil && info.Mode().IsRegular() && info.Mode()&0o111 != 0
	})
}
