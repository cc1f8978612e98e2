package config

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/sys/home"
	"github.com/lockrun/lockrun/internal/ui"
)

// validateEmbedded refuses to write to the embedded store by default if the user appears to have
// intended a shared store. A subcommand that only reads gets a warning. So do renew and release,
// because a refusal would strand a lease that the embedded store has already granted.
func (s *resolver) validateEmbedded() {
	if s.subcommand.Access == NoStore || s.subcommand.RunOptions == WrapsRuns || len(s.problems) > 0 {
		return
	}
	why, remedy := s.signOfSharedStore()
	if why == "" {
		return
	}

	s.cfg.BackendOmitted = false
	if s.cfg.ReadOnly || s.subcommand.scope == ofHolder {
		s.warnSerious("using the embedded store (a local SQLite file) even though %s, so locks apply only to this host and user; %s", why, remedy)
		return
	}
	s.reject(exitConfig, noStoreSelected+"%s", why, remedy, s.howToKeepEmbedded())
}

const noStoreSelected = "no store is selected even though %s, and the default store covers only this host and user; %s"

// CheckStoreSelected returns an error if a run with these settings would refuse the embedded store.
func (in *Input) CheckStoreSelected() error {
	if why, remedy := in.s.signOfSharedStore(); why != "" {
		return fmt.Errorf(noStoreSelected, why, remedy)
	}
	return nil
}

// howToKeepEmbedded returns the end of a message that names the embedded store explicitly. It
// returns "" for a crontab line, because the path depends on the user who runs the line.
func (s *resolver) howToKeepEmbedded() string {
	path := home.Database(s.getenv, os.Geteuid())
	if path == "" || s.inCrontab {
		return ""
	}

	url := backends.URL{Scheme: "sqlite", Path: path}
	return " (if a local lock is intended, pass -b " + ui.ShellWord(url.String()) + ")"
}

// setsBackend reports whether f has a backend setting for this job, which may be "".
func (s *resolver) setsBackend(f *configFile) bool {
	return f.top["backend"].values != nil || f.jobs[s.job]["backend"].values != nil
}

// signOfSharedStore returns "" if a store is selected, or if nothing suggests a shared one.
func (s *resolver) signOfSharedStore() (why, remedy string) {
	if s.given("backend") {
		return "", ""
	}
	if slices.ContainsFunc(s.env, func(kv string) bool { return strings.TrimSpace(kv) == "LOCKRUN_BACKEND=" }) {
		return "LOCKRUN_BACKEND is set but empty", "set it to the store's URL"
	}

	for _, f := range s.files {
		if link := danglingLink(f.path); link != "" {
			return link + " is a dangling symbolic link", "repair it"
		}
		if s.setsBackend(f) {
			return "", "" // backend = "" explicitly selects the embedded store
		}
	}

	if s.hasEmptySystemFile() {
		return SystemFile + " exists but is empty", "restore its contents"
	}

	if outer := Variable(s.env, "LOCKRUN_STORE"); outer != "" && nested(s.env) && !isEmbedded(outer) {
		return "the outer lockrun uses " + outer, "a lockrun call inside another lockrun job does not inherit the store, so pass --backend to both"
	}

	for _, f := range s.files {
		for _, name := range slices.Sorted(maps.Keys(f.backends)) {
			if !s.secondary(name) {
				return fmt.Sprintf("%s defines [backends.%s]", f.path, name),
					fmt.Sprintf("select the configured store with -b %s", name)
			}
		}
	}
	return "", ""
}

// hasEmptySystemFile reports whether a failed deployment seems to have emptied the host's config
// file. A user whose default store exists has been using that store on purpose.
func (s *resolver) hasEmptySystemFile() bool {
	file, err := os.Stat(SystemFile)
	if err != nil || !file.Mode().IsRegular() || file.Size() > 0 {
		return false
	}

	_, err = os.Stat(defaultDatabase(s.getenv, os.Geteuid()))
	return errors.Is(err, os.ErrNotExist)
}

// defaultDatabase is replaced in tests, which must not depend on root's real store.
var defaultDatabase = home.Database

// isEmbedded reports whether name, the name of an open store, looks like the default store of any
// user.
func isEmbedded(name string) bool {
	return strings.HasPrefix(name, "sqlite:") && strings.HasSuffix(name, "/lockrun/lockrun.db")
}

// secondary reports whether the named backend is used anywhere as a record store, a fallback or a
// migration source.
func (s *resolver) secondary(name string) bool {
	layers := []layer{s.chosen, s.variables}
	for _, f := range s.files {
		layers = slices.AppendSeq(append(layers, f.top), maps.Values(f.jobs))
	}

	return slices.ContainsFunc(layers, func(l layer) bool {
		return slices.Contains(slices.Concat(l["record"].values, l["fallback"].values, l["from"].values), name)
	})
}

// danglingLink returns the prefix of path that is a dangling symbolic link, or "".
func danglingLink(path string) string {
	for ; path != filepath.Dir(path); path = filepath.Dir(path) {
		if _, err := os.Stat(path); err == nil {
			return ""
		}
		if _, err := os.Readlink(path); err == nil {
			return path
		}
	}
	return ""
}
