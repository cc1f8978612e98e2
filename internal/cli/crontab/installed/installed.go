// Package installed reads and replaces the crontabs of this host, and starts a command as cron would.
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

// Crontab is an installed one.
type Crontab struct {
	Path string // "" for the user's own
	Text string

	Ignored bool // cron does not trust the file's owner, mode or link count
}

// Name returns what to call it in a message.
func (c Crontab) Name() string {
	if c.Path == "" {
		return "your crontab"
	}
	return c.Path
}

// Place is where one crontab is installed.
type Place interface {
	// Read returns the crontab, which is empty if there is none.
	Read() (Crontab, error)

	// Replace installs text in place of old. It returns the path of a copy of old, or "" if that is empty.
	// Its error says whether the old crontab is still installed.
	Replace(old Crontab, text string) (copied string, _ error)
}

// ErrNoProgram says that this host has no crontab program.
var ErrNoProgram = errors.New("there is no crontab program on the PATH")

// Program is the crontab program, which keeps the user's own crontab.
type Program struct {
	path string
	env  []string
}

// FindProgram looks on the PATH of env. Like package exec, it passes over relative folders.
func FindProgram(env []string) (Program, error) {
	for _, folder := range filepath.SplitList(config.Variable(env, "PATH")) {
		path, err := exec.LookPath(filepath.Join(folder, "crontab"))
		if err == nil && filepath.IsAbs(folder) {
			return Program{path: path, env: append(slices.Clip(env), "LC_ALL=C")}, nil
		}
	}
	return Program{}, ErrNoProgram
}

// Read implements Place. Only the program's words tell a missing crontab from a refusal.
func (p Program) Read() (Crontab, error) {
	text, err := p.run(nil, "-l")
	if err == nil {
		return Crontab{Text: text}, nil
	}

	said := strings.ToLower(err.Error())
	if strings.Contains(said, "no crontab") || strings.Contains(said, "no such file") { // the second is BusyBox's
		return Crontab{}, nil
	}
	return Crontab{}, err
}

// run returns what the program printed. Its error has what the program said.
func (p Program) run(input io.Reader, arg string) (string, error) {
	var out, said bytes.Buffer
	cmd := exec.Command(p.path, arg)
	cmd.Env, cmd.Stdin, cmd.Stdout, cmd.Stderr = p.env, input, &out, &said

	err := cmd.Run()
	switch {
	case err == nil:
		return out.String(), nil
	case errors.As(err, new(*exec.ExitError)) && said.Len() > 0:
		return "", fmt.Errorf("crontab %s failed: %q", arg, strings.Join(strings.Fields(said.String()), " "))
	case errors.As(err, new(*exec.ExitError)):
		return "", fmt.Errorf("crontab %s failed: %w", arg, err)
	}
	return "", fmt.Errorf("cannot start %s", p.path)
}
