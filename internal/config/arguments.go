package config

import (
	"slices"
	"strings"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/storekit/secret"
)

// MaskArgument replaces each byte of a password or token with "x", if arg is a store's URL or an
// option that is joined to one. isStore reports whether a URL scheme belongs to a store.
func MaskArgument(arg string, isStore func(scheme string) bool) string {
	scheme, rest, found := strings.Cut(arg, "://")
	if !found {
		return arg
	}

	raw := arg
	if _, value, joined := strings.Cut(scheme, "="); joined { // --backend=URL
		raw = value + "://" + rest
	} else if _, value, joined := strings.Cut(scheme, "b"); joined && scheme[0] == '-' { // -bURL
		raw = value + "://" + rest
	}

	u, err := backends.ParseURL(raw)
	if err != nil || !isStore(u.Scheme) || u.Scheme == "sqlite" {
		return arg
	}

	if login, place, found := strings.Cut(rest, "@"); found && !strings.Contains(login, "/") {
		user, password, hasPassword := strings.Cut(login, ":")
		if password == "" && showsPassword(u.Scheme+"://"+user+"@host") {
			user = secret.Cover(user)
		}
		if hasPassword {
			user += ":" + secret.Cover(password)
		}
		rest = user + "@" + place
	}

	return scheme + "://" + secret.CoverParameters(rest)
}

// MaskReportURLs replaces each byte after "://" with "x" in the values of --ping, --pushgateway and
// --trace, because any part of such a URL may be a token. The URLs remain valid. It also covers the
// job's arguments, because the job may be another lockrun.
func MaskReportURLs(args []string) {
	for i := 1; i < len(args); i++ {
		start, rest, isURL := strings.Cut(args[i], "://")
		if !isURL {
			continue
		}

		// A word that begins with a dash is no value: in "--about --ping --backend=URL", the store's
		// URL must stay readable for lockrun status --mine.
		flag := args[i-1]
		if strings.HasPrefix(start, "-") {
			flag, _, _ = strings.Cut(start, "=")
		}
		if name := strings.TrimLeft(flag, "-"); name != flag && lists("ping pushgateway trace", name) {
			args[i] = start + "://" + secret.Cover(rest)
		}
	}
}

// BlankCommand returns a run's command line, without the program name, with blanks in place of the
// job's command and the text of --about. c must have been read from that line, which remains valid.
func (c *Config) BlankCommand(args []string) []string {
	args = slices.Clone(args)
	blank := func(i, from int) { args[i] = args[i][:from] + strings.Repeat(" ", len(args[i])-from) }

	options := len(args)
	if c.shellLine == "" {
		options -= len(c.Command)
	}
	for i := options; i < len(args); i++ {
		blank(i, 0)
	}

	for i := 0; i < options; i++ {
		flag, _, joined := strings.Cut(args[i], "=")
		o := findOption(RunCommand, strings.TrimLeft(flag, "-"))
		if o == nil || o.Arg == "" {
			continue
		}

		value := len(flag) + len("=")
		if !joined {
			i, value = i+1, 0
		}
		if o.Name == "command" || o.Name == "about" {
			blank(i, value)
		}
	}
	return args
}
