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

// The zero value is a host without a cron. Its crontabs are read as Debian's cron does.
const (
	Vixie       Cron = "this host's cron" // Debian, Ubuntu, the BSDs
	Cronie      Cron = "cronie"
	BusyBox     Cron = "BusyBox's cron"
	Supercronic Cron = "supercronic"
)

// literal reports whether the cron gives % and the backslash no meaning.
func (c Cron) literal() bool { return c == BusyBox || c == Supercronic }

// obeysZone reports whether the cron is known to obey CRON_TZ.
func (c Cron) obeysZone() bool { return c == Cronie || c == Supercronic }

// split returns what the cron gives to the shell for the text of a job, and what it feeds to the command.
func (c Cron) split(text string) (command, input string) {
	if c.literal() {
		return text, ""
	}

	command, input = cutInput(text)
	input = strings.NewReplacer(`\%`, "%", "%", "\n").Replace(strings.TrimPrefix(input, "%"))
	if input != "" && !strings.HasSuffix(input, "\n") {
		input += "\n"
	}

	if c == Cronie { // it does not halve two backslashes
		return strings.NewReplacer(`\\`, `\\`, `\%`, `%`).Replace(command), input
	}
	return unescape(command), input
}

// Host is what is known of the host that converts a crontab. The others are taken to be like it.
type Host struct {
	Name     string
	Cron     Cron
	NoMailer bool
	Sh       string // the program behind /bin/sh, like dash; "" if that is not known

	folders []string          // of programs
	account func(string) bool // may be nil
}

// ThisHost looks at the host. Its programs are in the folders of path, or where daemons are.
func ThisHost(path string) Host {
	h := Host{folders: append(filepath.SplitList(path), "/usr/local/bin", "/usr/sbin", "/usr/bin", "/sbin", "/bin")}
	known := map[string]bool{}
	h.account = func(name string) bool {
		if _, asked := known[name]; !asked {
			known[name] = isAccount(name)
		}
		return known[name]
	}

	h.Name, _ = os.Hostname() // without it, one doubt is not raised
	h.Cron = cronIn(h.folders)
	h.NoMailer = !h.hasProgram("sendmail") && !isProgram("/usr/lib/sendmail")
	if sh, err := filepath.EvalSymlinks("/bin/sh"); err == nil {
		h.Sh = filepath.Base(sh)
	}

	return h
}

// isAccount also asks the program id, since a static lockrun sees only /etc/passwd, and not LDAP.
func isAccount(name string) bool {
	_, err := user.Lookup(name)
	return err == nil || exec.Command(IDProgram, "-u", "--", name).Run() == nil
}

// IDProgram has a full path, because root may run it.
const IDProgram = "/usr/bin/id"

// cronIn returns the first cron that it finds.
func cronIn(folders []string) Cron {
	hasCronie := Host{folders: folders}.hasProgram("cronnext") // SUSE calls its daemon cron

	for _, folder := range folders {
		crond := filepath.Join(folder, "crond")
		target, _ := filepath.EvalSymlinks(crond)

		switch {
		case isProgram(filepath.Join(folder, "cron")) && hasCronie:
			return Cronie
		case isProgram(filepath.Join(folder, "cron")):
			return Vixie
		case isProgram(filepath.Join(folder, "supercronic")):
			return Supercronic
		case filepath.Base(target) == "busybox", SameFile(crond, filepath.Join(folder, "busybox")):
			return BusyBox
		case isProgram(crond):
			return Cronie
		}
	}
	return ""
}

func (h Host) hasProgram(name string) bool {
	return slices.ContainsFunc(h.folders, func(folder string) bool { return isProgram(filepath.Join(folder, name)) })
}

func (h Host) hasAccount(name string) bool { return h.account != nil && h.account(name) }

func isProgram(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode().IsRegular() && info.Mode()&0o111 != 0
}

// SameFile reports whether two paths lead to one file or folder.
func SameFile(a, b string) bool {
	first, errA := os.Stat(a)
	second, errB := os.Stat(b)
	return errA == nil && errB == nil && os.SameFile(first, second)
}
