package config

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/storekit/secret"
	"github.com/lockrun/lockrun/internal/ui"
)

// Store is the configuration of one store.
type Store struct {
	URL          string // "" selects the default embedded store
	Name         string // the NAME of [backends.NAME]; "" for a bare URL
	PasswordFile string // "" for none
	Password     string // content of PasswordFile; never printed
	File         string // the config file that contains URL, if URL includes a password
	From         string // source of URL, such as "--backend" or "/etc/lockrun/config.toml:3", or ""
}

// Shown returns the store's name for messages, without secrets.
func (st Store) Shown() string {
	switch {
	case st.URL == "":
		return "the embedded store"
	case st.Name != "":
		return st.Name
	}
	return backends.Redact(st.URL)
}

// IsUndefined reports whether the store is a name that no config file defines. That is allowed only
// in a crontab, which may be meant for other hosts.
func (st Store) IsUndefined() bool { return st.Name == "" && st.URL != "" && !isURL(st.URL) }

// Same reports whether both URLs point to the same store, ignoring credentials.
func (st Store) Same(o Store) bool { return st.place() == o.place() }

func (st Store) place() string {
	u, err := backends.ParseURL(st.URL)
	if err != nil {
		return st.URL
	}
	return fmt.Sprint(u.Scheme, u.Hosts, path.Clean("/"+strings.TrimSuffix(u.Path, "/0")), u.Query) // Redis defaults to database 0
}

// Origin returns the means to reload a password that is part of a URL in a config file. It returns
// the zero Origin for any other store.
func (st Store) Origin() secret.Origin {
	if st.File == "" {
		return secret.Origin{}
	}

	return secret.Origin{File: st.File, Read: st.rereadLogin}
}

// rereadLogin returns the credentials that the config file contains now. It ignores them if the URL
// has changed in more than its secrets, such as the server or the user.
func (st Store) rereadLogin() (now secret.Login, found bool) {
	b := parseConfig(st.File, string(secret.Reread(st.File))).backends[st.Name]

	u, err := backends.ParseURL(b.url)
	if err != nil || backends.WithoutSecrets(b.url) != backends.WithoutSecrets(st.URL) {
		return now, false
	}

	u.PasswordFile = b.passwordFile // the password may have moved to a password_file
	return secret.Login{User: u.User, Password: u.CurrentPassword()}, true
}

// resolveStores turns URLs and names into stores.
func (s *resolver) resolveStores() {
	c := s.cfg
	for _, raw := range c.backendNames {
		c.Backends = append(c.Backends, s.store("backend", raw))
	}
	if c.Backends == nil {
		c.Backends = []Store{{}}
	}

	if c.fromName != "" {
		c.From = new(s.store("from", c.fromName))
	}

	if c.recordName != "" {
		c.Record = s.secondStore("record", c.recordName)
	}
	if c.Record != nil && slices.ContainsFunc(c.Backends, c.Record.Same) { // every backend already records the run
		c.Record = nil
	}

	if c.OnUnavailable == OnUnavailableFallback {
		c.Fallback = s.secondStore("fallback", c.fallbackName)
	}
}

// secondStore resolves the record store or the fallback store. Variables and config files set these
// stores mainly for runs, so most other subcommands warn and continue without a store that they
// cannot use, for example because the user cannot read its password file.
func (s *resolver) secondStore(option, raw string) *Store {
	before := len(s.problems)

	var st Store
	if raw != "" {
		st = s.store(option, raw)
	}

	switch {
	case s.subcommand.describesRun():
	case slices.ContainsFunc(s.cfg.Backends, st.Same) && len(s.problems) == before:
		return nil
	case s.flagged(option), lists(s.subcommand.RequiredStores, option):
	case len(s.problems) > before:
		s.warnSerious("ignoring the %s store: %s", option, s.problems[before].Text)
		s.problems = s.problems[:before]
		return nil
	}
	return &st
}

// store resolves the URL or name given in an option.
func (s *resolver) store(option, raw string) Store {
	set := s.chosen[option]
	if s.rejectAddress(set.exit(), set.from, raw) {
		return Store{URL: raw}
	}

	if isURL(raw) {
		if showsPassword(raw) && set.level == fromFlag && s.subcommand.RunOptions != WrapsRuns {
			s.cfg.Warnings = append(s.cfg.Warnings, "other users of this host may see the password in --"+option+" with ps; use a password_file")
		}
		return Store{URL: raw, From: set.from}
	}
	names := map[string]bool{}
	for _, f := range s.files {
		if b, ok := f.backends[raw]; ok {
			s.rejectAddress(exitConfig, b.from, b.url)
			st := Store{URL: b.url, Name: raw, PasswordFile: b.passwordFile, Password: s.readPassword(b), From: b.from}
			if backends.WithoutSecrets(b.url) != b.url {
				st.File = f.path
			}
			return st
		}
		for name := range f.backends {
			names[name] = true
		}
	}

	if slices.ContainsFunc(s.files, (*configFile).broken) { // already reported; the file may define the name
		return Store{URL: raw}
	}

	if s.mayRunElsewhere() && !strings.ContainsAny(raw, "=@") {
		s.warnSerious("no config file on this host defines [backends.%s]; define it on each host that gets this crontab", raw)
		return Store{URL: raw, From: set.from}
	}

	known := "no config file defines any backend, so add that section to " + strings.TrimPrefix(s.userConfig+" or "+SystemFile, " or ")
	if len(names) > 0 {
		known = "choose from " + strings.Join(slices.Sorted(maps.Keys(names)), ", ")
	}
	if s.ignoredFile != "" {
		known = s.ignoredFile + " is ignored because it is in another user's home directory; pass the file with --config"
	}
	shown := ui.Quoted(raw)
	if strings.ContainsAny(raw, "=@") { // another tool's connection string, which may have a password
		shown = "the value"
	}
	s.reject(set.exit(), "%s: %s is neither a URL nor the name of a [backends.NAME] section in a config file; %s", set.from, shown, known)
	return Store{URL: raw, From: set.from}
}

// showsPassword reports whether a URL contains a secret. [backends.WithoutSecrets] also hides a
// lone user name if the scheme is misspelt, but only Redis and NATS take that word as a secret.
func showsPassword(raw string) bool {
	u, err := backends.ParseURL(raw)
	if err != nil {
		return false
	}

	safe := backends.WithoutSecrets(raw)
	if family, _, _ := strings.Cut(u.Scheme, "+"); !u.HasPassword && !lists("redis rediss nats tls", family) {
		_, raw, _ = strings.Cut(raw, "?")
		_, safe, _ = strings.Cut(safe, "?")
	}
	return safe != raw
}

// ResolveStoreNames fills in StoreNames from all [backends.NAME] tables.
func (in *Input) ResolveStoreNames() {
	for _, f := range in.s.files {
		in.StoreNames = slices.AppendSeq(in.StoreNames, maps.Keys(f.backends))
	}
}

// rejectAddress reports whether raw is an address in another program's notation. If so, it records
// a problem that suggests the equivalent URL.
func (s *resolver) rejectAddress(exit, from, raw string) bool {
	advice := adviceForAddress(raw)
	if advice != "" {
		s.reject(exit, "%s: unsupported address format; %s", from, advice)
	}
	return advice != ""
}

// readPassword reads the backend's password file, and strips the line breaks that editors add.
func (s *resolver) readPassword(b namedBackend) string {
	if b.passwordFile == "" || s.mayRunElsewhere() {
		return ""
	}

	timeout := max(s.cfg.BackendTimeout, time.Second) // a busy disk can be slower than the store
	data, err := secret.ReadWithin(b.passwordFile, maxFileSize, timeout)
	text := backends.TrimPassword(string(data))

	switch {
	case errors.Is(err, os.ErrNotExist) && strings.ContainsAny(b.passwordFile, "~$"):
		s.reject(exitConfig, "%s: cannot read the password_file %s: %v; write the full path, because ~ and variables are not expanded", b.from, b.passwordFile, ui.Cause(err))
	case err != nil:
		s.reject(exitConfig, "%s: cannot read the password_file %s: %v%s", b.from, b.passwordFile, ui.Cause(err), readHint(err))
	case text == "":
		s.reject(exitConfig, "%s: the password_file %s is empty; put the password in it", b.from, b.passwordFile)
	case strings.HasPrefix(text, "\xff\xfe"): // the store would only report a wrong password
		s.reject(exitConfig, "%s: the password_file %s is in UTF-16; save it as UTF-8", b.from, b.passwordFile)
	case strings.TrimSpace(text) != text || strings.Contains(text, "\n"):
		s.cfg.Warnings = append(s.cfg.Warnings, "the password in "+b.passwordFile+
			" has multiple lines, or leading or trailing whitespace; remove anything that is not part of the password")
	}
	return text
}

// WithPassword returns st with Password loaded from PasswordFile, if this user can read the file.
// Stores resolved for a crontab need this, because converting a crontab reads no passwords.
func (st Store) WithPassword() Store {
	if st.PasswordFile != "" {
		data, _ := secret.ReadWithin(st.PasswordFile, maxFileSize, time.Second) // on error, authentication fails later
		st.Password = backends.TrimPassword(string(data))
	}
	return st
}
