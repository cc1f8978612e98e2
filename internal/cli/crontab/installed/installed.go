// Package installed reads and replaces the crontabs of this host, and starts a command as cron
// would.
package installed

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/lockrun/lockrun/internal/config"
)

// Crontab is an installed crontab.
type Crontab struct {
	Path string // "" for the current user's crontab
	Text string

	Ignored bool // cron ignores the file because of its owner, mode or link count
}

// Name returns the crontab's name for use in messages.
func (c Crontab) Name() string {
	if c.Path == "" {
		return "your crontab"
	}
	return c.Path
}

// Place is a location where a crontab is installed: the user's crontab ([Program]) or a system
// crontab ([File]).
type Place interface {
	// Read returns the crontab, which is empty if there is none.
	Read() (Crontab, error)

	// Replace replaces old with text, and returns the path of a backup of old, or "" if old is
	// empty. An error's message states whether the old crontab is still installed.
	Replace(old Crontab, text string) (copied string, _ error)
}

// ErrNoProgram is returned by [FindProgram] if there is no crontab program on the PATH.
var ErrNoProgram = errors.New("there is no crontab program on the PATH")

// Program is crontab(1), which manages the current user's crontab.
type Program struct {
	path string
	env  []string
}

// FindProgram searches the PATH in env for crontab(1). Like package exec, it does not use relative
// directories.
func FindProgram(env []string) (Program, error) {
	for _, dir := range filepath.SplitList(config.Variable(env, "PATH")) {
		path, err := exec.LookPath(filepath.Join(dir, "crontab"))
		if err == nil && filepath.IsAbs(dir) {
			return Program{path: path, env: append(slices.Clip(env), "LC_ALL=C")}, nil
		}
	}
	return Program{}, ErrNoProgram
}

// Read implements Place. Only the program's error message distinguishes a missing crontab from
// other failures.
func (p Program) Read() (Crontab, error) {
	text, err := p.run(nil, "-l")
	if err == nil {
		return Crontab{Text: text}, nil
	}

	message := strings.ToLower(err.Error())
	// BusyBox reports "no such file".
	if strings.Contains(message, "no crontab") || strings.Contains(message, "no such file") {
		return Crontab{}, nil
	}
	return Crontab{}, err
}

// run runs crontab(1) and returns its stdout. If the program fails, the error includes its stderr.
func (p Program) run(input io.Reader, arg string) (string, error) {
	var out, stderr bytes.Buffer
	cmd := exec.Command(p.path, arg)
	cmd.Env, cmd.Stdin, cmd.Stdout, cmd.Stderr = p.env, input, &out, &stderr

	err := cmd.Run()
	switch {
	case err == nil:
		return out.String(), nil
	case errors.As(err, new(*exec.ExitError)) && stderr.Len() > 0:
		return "", fmt.Errorf("crontab %s failed: %q", arg, strings.Join(strings.Fields(stderr.String()), " "))
	case errors.As(err, new(*exec.ExitError)):
		return "", fmt.Errorf("crontab %s failed: %w", arg, err)
	}
	return "", fmt.Errorf("cannot start %s", p.path)
}
