package installed

import (
	"cmp"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/lockrun/lockrun/internal/cli/crontab"
	"github.com/lockrun/lockrun/internal/config"
)

// Variables is the environment that cron gives to a job.
type Variables struct {
	Values  map[string]string
	Warning string // a warning that Values may be incomplete, or ""
}

// Env returns the variables as sorted NAME=VALUE strings.
func (v Variables) Env() (env []string) {
	for _, name := range slices.Sorted(maps.Keys(v.Values)) {
		env = append(env, name+"="+v.Values[name])
	}
	return env
}

// Variables returns the environment of a job, given its account and its crontab. crontabVars holds
// the crontab's own assignments, and callerEnv is this process's environment.
func (c Cron) Variables(a Account, in Crontab, crontabVars map[string]string, callerEnv []string) Variables {
	if c.Kind == crontab.BusyBox {
		return c.busyBoxVariables(a, crontabVars, callerEnv)
	}

	v := c.pamVariables(a, in)

	// Cron's own variables override PAM's, and the crontab overrides everything but the user name.
	v.Values["SHELL"], v.Values["HOME"] = "/bin/sh", a.home
	switch inherits := c.inheritsPath(); {
	case inherits && c.Kind != crontab.Cronie && v.Values["PATH"] != "":
	case inherits && crontabVars["PATH"] == "":
		v.Values["PATH"], v.Warning = c.defaultPath(), "cron jobs inherit the cron daemon's PATH, which lockrun cannot determine"
	default:
		v.Values["PATH"] = c.defaultPath()
	}
	if c.Kind == crontab.Cronie {
		maps.Copy(v.Values, c.locale())
	}

	for name, value := range crontabVars {
		// Debian's cron strips trailing blanks even from a quoted value.
		if c.Kind == crontab.Vixie && c.OS == "linux" {
			value = strings.TrimRight(value, " \t")
		}
		v.Values[name] = value
	}

	v.Values["LOGNAME"] = a.name
	if c.Kind == crontab.Cronie || c.OS != "linux" {
		v.Values["USER"] = a.name
	}

	switch {
	case c.Kind == crontab.Supercronic:
		v.Warning = "supercronic passes its own environment variables to jobs, but this run does not receive them"
	case c.OS == "freebsd":
		v.Warning = "cron also sets environment variables from /etc/login.conf, which this run does not receive"
	}
	return v
}

func (c Cron) defaultPath() string {
	switch {
	case c.OS == "freebsd":
		return "/sbin:/bin:/usr/sbin:/usr/bin:/usr/local/sbin:/usr/local/bin"
	case c.Kind == crontab.Cronie:
		return "/usr/bin:/bin:/usr/sbin:/sbin"
	}
	return "/usr/bin:/bin"
}

// LacksProgram reports whether the cron is Debian's or cronie, and a job would certainly not find
// the program name. path is the PATH that the crontab sets, or "".
func (c Cron) LacksProgram(name, path string) bool {
	hasKnownPath := c.OS == "linux" && (c.Kind == crontab.Vixie || c.Kind == crontab.Cronie) && (path != "" || !c.inheritsPath())

	return hasKnownPath && !slices.ContainsFunc(filepath.SplitList(cmp.Or(path, c.defaultPath())), func(dir string) bool {
		_, err := os.Stat(c.path(filepath.Join(dir, name)))
		return !errors.Is(err, os.ErrNotExist) // the job's user may have access that the caller lacks
	})
}

// inheritsPath reports whether the daemon is started with -P, as on Ubuntu, in which case it does
// not set PATH for jobs.
func (c Cron) inheritsPath() bool {
	option := regexp.MustCompile(`(?m)^(ExecStart|EXTRA_OPTS|CRONDARGS)=(.*[\s"'])?-[a-zA-Z]*P`)

	return slices.ContainsFunc([]string{"lib/systemd/system/cron.service", "etc/default/cron", "etc/sysconfig/crond"}, func(name string) bool {
		return option.MatchString(c.readFile(name))
	})
}

// locale returns the locale variables that cronie passes on from its own environment, which systemd
// sets from /etc/locale.conf.
func (c Cron) locale() map[string]string {
	if _, err := os.Stat(c.path("run/systemd/system")); err != nil {
		return nil
	}

	set := map[string]string{}
	readEnvironment(set, c.readFile("etc/locale.conf"))
	maps.DeleteFunc(set, func(name, _ string) bool { return !strings.HasPrefix(name, "LANG") && !strings.HasPrefix(name, "LC_") })

	if len(set) == 0 {
		set["LANG"] = "C.UTF-8"
	}
	return set
}

// busyBoxVariables uses callerEnv in place of the daemon's environment, which BusyBox passes to
// jobs. In a container, both come from the image.
func (c Cron) busyBoxVariables(a Account, crontabVars map[string]string, callerEnv []string) Variables {
	values := map[string]string{}
	for _, pair := range slices.Backward(callerEnv) { // the first duplicate wins
		name, value, _ := strings.Cut(pair, "=")
		values[name] = value
	}

	values["SHELL"] = "/bin/sh"
	if root := regexp.MustCompile(`(?m)^root:.*:(/.+)$`).FindStringSubmatch(c.readFile("etc/passwd")); root != nil {
		values["SHELL"] = root[1]
	}

	// Apart from SHELL and PATH, BusyBox does not pass the crontab's variables to jobs.
	if shell, isSet := crontabVars["SHELL"]; isSet {
		values["SHELL"] = shell
	}
	if path, isSet := crontabVars["PATH"]; isSet && !c.hasOldBusyBox() {
		values["PATH"] = path
	}
	values["HOME"], values["LOGNAME"], values["USER"] = a.home, a.name, a.name

	return Variables{Values: values, Warning: "BusyBox's cron passes its own environment to jobs, but this run inherits your environment instead"}
}

// hasOldBusyBox reports whether the host has BusyBox 1.35 or earlier, whose cron ignores a
// crontab's PATH.
func (c Cron) hasOldBusyBox() bool {
	release := regexp.MustCompile(`BusyBox v1\.(\d+)\.`).FindStringSubmatch(c.readFile("bin/busybox"))
	if release == nil {
		return false
	}

	minor, _ := strconv.Atoi(release[1])
	return minor <= 35
}

// readFile returns the contents of a file under c.Root, or "" if it cannot be read. Cron and PAM
// also tolerate missing files.
func (c Cron) readFile(name string) string {
	text, _ := os.ReadFile(c.path(name))
	return string(text)
}

// MayConfigure reports whether the account's jobs may get lockrun settings that the caller, whose
// environment is callerEnv, does not see in the crontab or in its own config files.
func (c Cron) MayConfigure(a Account, in Crontab, callerEnv []string) bool {
	usual := filepath.Join(config.Variable(callerEnv, "HOME"), ".config")
	if dir := config.Variable(callerEnv, "XDG_CONFIG_HOME"); dir != "" && !crontab.SameFile(dir, usual) {
		if _, err := os.Stat(filepath.Join(usual, "lockrun", "config.toml")); err == nil {
			return true
		}
	}

	v := c.Variables(a, in, map[string]string{"PATH": c.defaultPath()}, nil) // PATH is no setting
	// An unknown cron, such as systemd-cron, may read this file without PAM.
	readEnvironment(v.Values, c.readFile("etc/environment"))

	return v.Warning != "" || slices.ContainsFunc(v.Env(), func(pair string) bool {
		return strings.HasPrefix(pair, "LOCKRUN_") || strings.HasPrefix(pair, "XDG_CONFIG_HOME=")
	})
}

// OtherSettings returns the function for [crontab.Options.HasOtherSettings].
func (c Cron) OtherSettings(in Crontab, callerEnv []string) func(user string) bool {
	return cached(func(user string) bool {
		account, _ := AccountOf(user, callerEnv) // cron's environment rarely depends on it
		return c.MayConfigure(account, in, callerEnv)
	})
}

// cached remembers the results of test, because a crontab can have thousands of similar lines.
func cached[K comparable](test func(K) bool) func(K) bool {
	results := map[K]bool{}

	return func(key K) bool {
		if _, isKnown := results[key]; !isKnown {
			results[key] = test(key)
		}
		return results[key]
	}
}
