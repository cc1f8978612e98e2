package installed

import (
	"cmp"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/lockrun/lockrun/internal/cli/crontab"
	"github.com/lockrun/lockrun/internal/config"
)

// ForCheck completes the options with which --check examines text. path is the absolute path of the
// input, or "" for a pipe or stdin.
func (c Cron) ForCheck(text, path string, o crontab.Options, env []string) crontab.Options {
	o.PathLacksLockrun = cached(func(path string) bool { return c.LacksProgram("lockrun", path) })

	// With the wrong --system, lockrun would not read the lines as cron does.
	in, isInstalled := c.identify(text, path, env)
	if hasUserColumn := in.Path != ""; !isInstalled || hasUserColumn != o.System {
		return o
	}

	hasOtherSettings, hasOtherConfig := c.OtherSettings(in, env), readsOtherConfig(o, env)
	isDenied := cached(func(userAndFile [2]string) bool {
		account, err := AccountOf(userAndFile[0], env)
		_, statErr := os.Stat(userAndFile[1])
		return err == nil && !errors.Is(statErr, os.ErrNotExist) && account.matchesProcess() && account.IsDenied(Read, userAndFile[1])
	})

	o.IsInstalled = true
	o.IsDenied = func(user, file string) bool { return isDenied([2]string{user, file}) }
	o.HasOtherSettings = func(user string) bool { return hasOtherConfig || hasOtherSettings(user) }
	return o
}

// identify reports whether text is the caller's own crontab, or a system crontab that cron reads,
// and returns that crontab.
func (c Cron) identify(text, path string, env []string) (_ Crontab, isInstalled bool) {
	if path == "" {
		program, err := FindProgram(env)
		if err != nil {
			return Crontab{}, false
		}
		own, _ := program.Read() // a user who may not read a crontab has none
		return own, own.Text == text
	}

	file := c.File(path, env)
	if !file.IsRead() {
		return Crontab{Text: text}, file.IsOfAUser() && filepath.Base(path) == thisAccount(env).name
	}

	in, err := file.Read()
	return in, err == nil && !in.Ignored
}

// readsOtherConfig reports whether the caller and its cron jobs read different config files: the
// caller has named one, or has another HOME or XDG_CONFIG_HOME.
func readsOtherConfig(o crontab.Options, env []string) bool {
	callers, jobs := config.UserFile(env), config.UserFile([]string{"HOME=" + thisAccount(env).home})

	named := cmp.Or(o.Jobs.Flags.Last("config"), config.Variable(env, "LOCKRUN_CONFIG"))
	if named != "" && !crontab.SameFile(named, config.SystemFile) && !crontab.SameFile(named, jobs) {
		return true
	}

	exists := func(path string) bool {
		_, err := os.Stat(path)
		return err == nil
	}
	return (exists(callers) || exists(jobs)) && !crontab.SameFile(callers, jobs)
}

// matchesProcess reports whether this process runs as the account and has all of its groups. A
// shell lacks any group that its user has joined since logging in, but cron's jobs have it. A setgid
// lockrun gives them another group, which a shell's test does not use.
func (a Account) matchesProcess() bool {
	if a.IsOther() || os.Getegid() != os.Getgid() {
		return false
	}

	groups, err := a.groups(crontab.IDProgram)
	held, _ := os.Getgroups() // on error, the groups do not match
	held = append(held, os.Getegid())

	return err == nil && !slices.ContainsFunc(groups, func(group string) bool {
		id, err := strconv.Atoi(group)
		return err != nil || !slices.Contains(held, id)
	})
}
