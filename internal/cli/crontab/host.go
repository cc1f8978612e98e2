package crontab

import (
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"slices"
	"strings"
)

// Cron is a family of cron daemons.
type Cron string

// The known cron implementations. The zero value means that the host has no cron, in which case
// crontabs are parsed as Debian's cron would parse them.
const (
	Vixie       Cron = "this host's cron" // Debian, Ubuntu, the BSDs
	Cronie      Cron = "cronie"
	BusyBox     Cron = "BusyBox's cron"
	Supercronic Cron = "supercronic"
)

// literal reports whether c treats % and backslash as ordinary characters.
func (c Cron) literal() bool { return c == BusyBox || c == Supercronic }

// supportsCronTZ reports whether c is known to honour CRON_TZ.
func (c Cron) supportsCronTZ() bool { return c == Cronie || c == Supercronic }

// split returns the shell command and the standard input that c derives from a job's text.
func (c Cron) split(text string) (command, input string) {
	if c.literal() {
		return text, ""
	}

	command, input = cutInput(text)
	input = strings.NewReplacer(`\%`, "%", "%", "\n").Replace(strings.TrimPrefix(input, "%"))
	if input != "" && !strings.HasSuffix(input, "\n") {
		input += "\n"
	}

	if c == Cronie { // cronie does not collapse \\ to \
		return strings.NewReplacer(`\\`, `\\`, `\%`, `%`).Replace(command), input
	}
	return unescape(command), input
}

// Host describes the host that converts a crontab. The other hosts that run the crontab are assumed
// to be similar.
type Host struct {
	Name     string
	Cron     Cron
	NoMailer bool
	Sh       string // the target of /bin/sh, such as dash; "" if unknown

	zoneFromTZ bool              // Options.Zone comes from TZ in lockrun's environment
	dirs       []string          // searched for programs
	account    func(string) bool // reports whether a user exists; may be nil
}

var standardDirs = []string{"/usr/local/bin", "/usr/sbin", "/usr/bin", "/sbin", "/bin"}

// ThisHost inspects the local host. It searches for programs in path, a PATH-style list, and then
// in the standard system directories.
func ThisHost(path string) Host {
	h := Host{dirs: append(filepath.SplitList(path), standardDirs...)}
	known := map[string]bool{}
	h.account = func(name string) bool {
		if _, cached := known[name]; !cached {
			known[name] = isAccount(name)
		}
		return known[name]
	}

	h.Name, _ = os.Hostname() // on error, only checkUnstableKey is affected
	h.Cron = cronIn(h.dirs)
	h.zoneFromTZ = os.Getenv("TZ") != ""
	h.NoMailer = !h.hasProgram("sendmail") && !isProgram("/usr/lib/sendmail")
	if sh, err := filepath.EvalSymlinks("/bin/sh"); err == nil {
		h.Sh = filepath.Base(sh)
	}

	return h
}

// isAccount reports whether the user exists. It falls back to id(1), because a statically linked
// lockrun sees only /etc/passwd and not LDAP.
func isAccount(name string) bool {
	_, err := user.Lookup(name)
	return err == nil || exec.Command(IDProgram, "-u", "--", name).Run() == nil
}

// IDProgram is the path of id(1). It is absolute because lockrun may run it as root.
const IDProgram = "/usr/bin/id"

// cronIn returns the first cron implementation found in dirs, or "".
func cronIn(dirs []string) Cron {
	hasCronie := Host{dirs: dirs}.hasProgram("cronnext") // on SUSE, cronie's daemon is named cron

	for _, dir := range dirs {
		crond := filepath.Join(dir, "crond")
		target, _ := filepath.EvalSymlinks(crond)

		switch {
		case isProgram(filepath.Join(dir, "cron")) && hasCronie:
			return Cronie
		case isProgram(filepath.Join(dir, "cron")):
			return Vixie
		case isProgram(filepath.Join(dir, "supercronic")):
			return Supercronic
		case filepath.Base(target) == "busybox", SameFile(crond, filepath.Join(dir, "busybox")):
			return BusyBox
		case isProgram(crond):
			return Cronie
		}
	}
	return ""
}

func (h Host) hasProgram(name string) bool {
	return slices.ContainsFunc(h.dirs, func(dir string) bool { return isProgram(filepath.Join(dir, name)) })
}

func (h Host) hasAccount(name string) bool { return h.account != nil && h.account(name) }

func isProgram(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode().IsRegular() && info.Mode()&0o111 != 0
}

// SameFile reports whether a and b refer to the same file or directory.
func SameFile(a, b string) bool {
	first, errA := os.Stat(a)
	second, errB := os.Stat(b)
	return errA == nil && errB == nil && os.SameFile(first, second)
}
