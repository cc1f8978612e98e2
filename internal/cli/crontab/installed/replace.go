package installed

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/sys/home"
	"github.com/lockrun/lockrun/internal/ui"
)

const untouched = "the installed crontab is unchanged"

// Replace implements Place.
func (p Program) Replace(old Crontab, text string) (copied string, _ error) {
	dir, err := stateDir(p.env)
	if err != nil {
		return "", err
	}

	// Give crontab(1) a file rather than a pipe, so that it cannot install a truncated crontab if
	// lockrun is killed.
	next, copied, err := prepare(dir, text, old, p.env)
	if err != nil {
		return "", err
	}
	defer os.Remove(next)

	err = p.install(next, text)
	if err == nil {
		return copied, nil
	}

	if p.restore(old, copied) != nil {
		return copied, fmt.Errorf("cannot install the crontab: %w; the installed crontab may be damaged; to restore the previous state, run crontab %s",
			err, ui.ShellWord(cmp.Or(copied, "-r")))
	}
	_ = os.Remove(copied) // the old crontab is still installed
	return "", fmt.Errorf("cannot install the crontab: %w; %s", err, untouched)
}

// install passes the file at path, which contains text, to crontab(1) and verifies that all of text
// was installed.
func (p Program) install(path, text string) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()

	if _, err := p.run(file, "-"); err != nil {
		return err
	}
	if !p.isInstalled(text) {
		return errors.New("crontab -l does not show the crontab that was just installed (is the disk full?)")
	}
	return nil
}

// restore reinstalls the old crontab if a failed installation modified it.
func (p Program) restore(old Crontab, copied string) error {
	switch {
	case p.isInstalled(old.Text):
		return nil
	case copied != "":
		return p.install(copied, old.Text)
	}

	_, err := p.run(nil, "-r")
	return err
}

// isInstalled reports whether text is the installed crontab, ignoring the comment header that some
// crontab programs prepend.
func (p Program) isInstalled(text string) bool {
	now, err := p.Read()
	header, found := strings.CutSuffix(strings.TrimRight(now.Text, "\n"), strings.TrimRight(text, "\n"))

	isMore := func(line string) bool { return line != "" && line[0] != '#' }
	return err == nil && found && !slices.ContainsFunc(strings.Split(header, "\n"), isMore)
}

// prepare writes text to a temporary file in dir, under a name that cron ignores, and backs up old.
// It returns the paths of both files, and leaves neither behind on error.
func prepare(dir, text string, old Crontab, env []string) (next, copied string, _ error) {
	next, err := writeFile(dir, ".lockrun-", text)
	if err != nil {
		return "", "", fmt.Errorf("cannot write to %s: %w; %s", dir, ui.Cause(err), untouched)
	}

	copied, err = backUp(old, env)
	if err != nil {
		_ = os.Remove(next)
		return "", "", err
	}
	return next, copied, nil
}

// backUp writes a timestamped copy of old and returns its path, or "" if old is empty.
func backUp(old Crontab, env []string) (path string, _ error) {
	if old.Text == "" {
		return "", nil
	}

	dir, err := stateDir(env)
	if err != nil {
		return "", err
	}

	name := time.Now().UTC().Format("crontab-2006-01-02-150405-")
	if old.Path != "" {
		name = filepath.Base(old.Path) + "-" + name
	}

	path, err = writeFile(dir, name, old.Text)
	if err != nil {
		return "", fmt.Errorf("cannot back up the old crontab in %s: %w; %s", dir, ui.Cause(err), untouched)
	}
	return path, nil
}

// stateDir returns the directory for backups and the lock file, creating it if necessary.
func stateDir(env []string) (string, error) {
	const noCopy = "cannot back up the old crontab: %v; " + untouched

	getenv := home.Own(func(name string) string { return config.Variable(env, name) }, os.Geteuid())

	state := getenv("XDG_STATE_HOME")
	if !filepath.IsAbs(state) {
		state = filepath.Join(cmp.Or(getenv("HOME"), thisAccount(env).home), ".local", "state")
	}
	if !filepath.IsAbs(state) {
		return "", fmt.Errorf(noCopy, "HOME is not set")
	}

	dir := filepath.Join(state, "lockrun")
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return "", fmt.Errorf(noCopy, err)
	}
	return dir, nil
}

// writeFile creates a file in dir that only the current user can read, because a crontab may
// contain passwords. It removes the file on error.
func writeFile(dir, prefix, text string) (path string, _ error) {
	file, err := os.CreateTemp(dir, prefix)
	if err != nil {
		return "", err
	}

	_, err = io.WriteString(file, text)
	if err := cmp.Or(err, file.Sync(), file.Close()); err != nil {
		_ = os.Remove(file.Name())
		return "", err
	}
	return file.Name(), nil
}
