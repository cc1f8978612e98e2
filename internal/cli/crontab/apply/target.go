package apply

import (
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/lockrun/lockrun/internal/cli/crontab"
	"github.com/lockrun/lockrun/internal/cli/crontab/installed"
	"github.com/lockrun/lockrun/internal/cli/invocation"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/ui"
)

// checkTarget rejects a --to file that is unsafe to replace. It warns if cron would not run the
// jobs in that file, or would run them twice.
func (a *application) checkTarget(target installed.File, old installed.Crontab) error {
	if problem := replacementProblem(target, old); problem != "" {
		if err := a.gate.end("nothing was changed: " + old.Path + " " + problem + ", or add --force"); err != nil {
			return err
		}
	}

	if link := target.Link(); link != "" {
		a.gate.warn("%s is a symbolic link and will be replaced by a regular file; its target %s is left unchanged", old.Path, link)
	}

	switch {
	case !target.IsRead():
		a.gate.warn("this host's cron does not read %s; to have cron run the jobs, use --to /etc/cron.d/NAME", old.Path)
		return nil
	case !target.WouldBeTrusted():
		a.gate.warn("cron ignores %s unless it belongs to root; run this as root", old.Path)
	}

	duplicatesIn := crontab.Duplicates(a.next, a.o)
	// Ignore unreadable files: root can read them all, and any other user was warned above.
	others, _ := installed.CronOf(a.o.Host).System()
	for _, other := range others {
		if target.IsAt(other.Path) {
			continue
		}
		for _, duplicate := range duplicatesIn(other.Text) {
			a.gate.warn("line %d of %s runs the job %q too, but without a lock; if it does the same work, remove that line", duplicate.Line, other.Path, duplicate.Key)
		}
	}

	for _, file := range requiredFiles(a.inv, a.next, a.o) {
		if file.isDenied(a.inv) {
			a.gate.warn("line %d: %s cannot %s %s, so the job would not start; change the file's location, owner or permissions",
				file.line, ui.Quoted(file.user), file.access, file.path)
		}
	}
	return nil
}

// replacementProblem returns why target must not be replaced, with the remedy, or "".
func replacementProblem(target installed.File, old installed.Crontab) string {
	isEmpty := strings.TrimSpace(old.Text) == ""
	inCronD := filepath.Base(filepath.Dir(old.Path)) == "cron.d" // possibly in an image that is being built

	switch {
	case target.IsOfAUser():
		return "is a user's crontab, which has no user column; omit --system and --to"
	case !isEmpty && !target.IsRead() && !inCronD && !crontab.IsSystem(old.Text):
		return "is not a system crontab; use --to /etc/cron.d/NAME"
	case !isEmpty && target.IsRead() && !old.Ignored && !target.WouldBeTrusted():
		return "would no longer belong to root, so cron would run none of its jobs; run this as root"
	}
	return ""
}

// requiredFile is a file that user must be able to access for a job to start.
type requiredFile struct {
	user, path string
	access     installed.Access
	line       int // the first crontab line that needs the file
}

func (f requiredFile) isDenied(inv *invocation.Invocation) bool {
	account, err := installed.AccountOf(f.user, inv.Env)
	return err == nil && account.IsDenied(f.access, f.path)
}

// requiredFiles returns the lockrun binary, configuration files and password files that the
// converted crontab next needs, once per user.
func requiredFiles(inv *invocation.Invocation, next string, o crontab.Options) (files []requiredFile) {
	seen := map[requiredFile]bool{}

	for _, l := range crontab.Lines(next, o) {
		add := func(access installed.Access, path string) {
			file := requiredFile{user: l.User, path: path, access: access}
			if seen[file] {
				return
			}
			seen[file] = true

			if _, err := os.Stat(path); err == nil && filepath.IsAbs(path) { // a missing file may be installed later
				file.line = l.Number
				files = append(files, file)
			}
		}

		if l.Calls(o.Program) {
			add(installed.Start, o.Program)
		}
		for _, path := range settingsFiles(inv, l) {
			add(installed.Read, path)
		}
	}
	return files
}

// settingsFiles returns the configuration and password files that define the stores of l, as
// resolved for the current user.
func settingsFiles(inv *invocation.Invocation, l crontab.Line) []string {
	env := []string{"HOME=" + config.Variable(inv.Env, "HOME")}
	for name, value := range l.Variables() {
		if strings.HasPrefix(name, "LOCKRUN_") {
			env = append(env, name+"="+value)
		}
	}

	files := []string{config.SystemFile, l.Flags.Last("config"), config.Variable(env, "LOCKRUN_CONFIG")}

	stores, _ := config.StoresOf(l.Flags, env) // the conversion has already reported any error
	for _, st := range stores {
		if end := strings.LastIndex(st.From, ":"); st.Name != "" && end > 0 {
			files = append(files, st.From[:end], st.PasswordFile)
		}
	}
	return slices.DeleteFunc(files, func(path string) bool { return path == "" })
}

// sourceOf returns the regular file from which the crontab is read, or nil if the input is
// something else, such as a pipe.
func sourceOf(inv *invocation.Invocation) os.FileInfo {
	path := inv.Cfg.Keys[0]
	if path == "-" {
		path = "/dev/stdin"
	}

	if info, err := os.Stat(path); err == nil && info.Mode().IsRegular() {
		return info
	}
	return nil
}
