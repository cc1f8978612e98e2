package config

import (
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"github.com/lockrun/lockrun/internal/storekit/secret"
	"github.com/lockrun/lockrun/internal/sys/home"
)

func (s *resolver) getenv(name string) string { return Variable(s.env, name) }

// checkForeignHome prevents a run from silently locking in a different store because lockrun
// ignores files in another user's home directory. It is called only if no backend is configured.
func (s *resolver) checkForeignHome() {
	if usesLease := s.subcommand.scope != 0 && s.subcommand.RunOptions != WrapsRuns; !usesLease && s.subcommand.RunOptions != ExaminesRun {
		return
	}

	if s.ignoredFileSetsBackend() {
		s.reject(exitConfig, "%s sets a backend, but is ignored because it is in another user's home directory; "+
			"pass the file with --config, or choose a store with --backend", s.ignoredFile)
		return
	}

	uid := os.Geteuid()
	if uid == 0 { // root's default store does not depend on HOME
		return
	}

	own, ignored := home.StateDir(home.Own(s.getenv, uid)), home.StateDir(s.getenv)
	database := filepath.Join(ignored, home.DatabaseName)
	if own != "" && ignored != "" && own != ignored && unix.Access(database, unix.W_OK) == nil {
		s.warnSerious("using the default store in %s instead of %s, which is in another user's home directory; these stores do not share locks, so "+
			"choose one with --backend sqlite:///PATH", own, database)
		s.cfg.BackendOmitted = false
	}
}

// ignoredFileSetsBackend reports whether ignoredFile would select a store for this job. Another
// user controls the file, so none of its content is used or printed.
func (s *resolver) ignoredFileSetsBackend() bool {
	if info, err := os.Stat(s.ignoredFile); err != nil || !info.Mode().IsRegular() {
		return false
	}

	text, err := secret.ReadWithin(s.ignoredFile, maxFileSize, max(s.cfg.BackendTimeout, time.Second))
	if err != nil {
		return false
	}

	fileOnly := resolver{commandLine: commandLine{subcommand: s.subcommand}, job: s.job, files: []*configFile{parseConfig(s.ignoredFile, string(text))}}
	return fileOnly.rawValue("backend") != ""
}
