package installed

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"syscall"

	"github.com/mattn/go-isatty"

	"github.com/lockrun/lockrun/internal/cli/crontab"
	"github.com/lockrun/lockrun/internal/proc/output"
	"github.com/lockrun/lockrun/internal/proc/process"
	"github.com/lockrun/lockrun/internal/proc/supervise"
	"github.com/lockrun/lockrun/internal/ui"
)

// Job is a line of a crontab, as cron passes it to the shell.
type Job struct {
	Cron           Cron
	Account        Account
	Variables      Variables
	Umask          int
	Command, Input string
}

// Run runs the job, forwards termination signals to it, and returns its exit code as a shell would.
//
// As under cron, the job runs in its own session and inherits no extra file descriptors. The output
// of another user's job is relayed through pipes, because the job could otherwise read from root's
// terminal or output file.
func (j Job) Run(stdout, stderr *os.File) (code int, _ error) {
	cmd, err := j.command()
	if err != nil {
		return 0, err
	}

	for stream, to := range map[*io.Writer]*os.File{&cmd.Stdout: stdout, &cmd.Stderr: stderr} {
		*stream = to

		mayPage := stream == &cmd.Stdout && isatty.IsTerminal(uintptr(ui.FdOf(to)))
		if j.Account.IsOther() || mayPage {
			pipe, finish, err := output.Relay(to)
			if err != nil {
				return 0, fmt.Errorf("cannot create a pipe: %w", err)
			}
			defer finish()
			*stream = pipe
		}
	}

	signals := make(chan os.Signal, 4)
	defer supervise.NotifyEnd(signals)()

	process.HideFiles()
	mask := syscall.Umask(j.Umask)
	err = cmd.Start()
	syscall.Umask(mask)
	if err != nil {
		return 0, fmt.Errorf("cannot start %s in %s: %w", cmd.Path, cmd.Dir, ui.Cause(err))
	}

	return await(cmd, signals)
}

func (j Job) command() (*exec.Cmd, error) {
	credential, err := j.Account.credential(j.Cron.path(crontab.IDProgram))
	if err != nil {
		return nil, err
	}

	shell := j.Variables.Values["SHELL"]
	cmd := &exec.Cmd{
		Path: shell, Args: []string{shell, "-c", j.Command}, Dir: j.workDir(), Env: j.Variables.Env(),
		SysProcAttr: &syscall.SysProcAttr{Setsid: true, Credential: credential},
	}
	if j.Input != "" {
		cmd.Stdin = strings.NewReader(j.Input)
	}
	return cmd, nil
}

// workDir returns the job's home directory, or / if that is missing, as it is for accounts such as
// nobody. cronie does not run such a job, so there the missing directory is returned and the job
// fails to start.
func (j Job) workDir() string {
	home := j.Variables.Values["HOME"]

	info, err := os.Stat(home)
	if isMissing := err != nil || !info.IsDir(); isMissing && j.Cron.Kind != crontab.Cronie {
		return "/"
	}
	return home
}

func await(cmd *exec.Cmd, signals <-chan os.Signal) (code int, _ error) {
	ended := make(chan error, 1)
	go func() { ended <- cmd.Wait() }()

	for {
		select {
		case sig := <-signals:
			_ = syscall.Kill(-cmd.Process.Pid, sig.(syscall.Signal)) // the job may have just exited
		case err := <-ended:
			if cmd.ProcessState == nil {
				return 0, err
			}
			if status := cmd.ProcessState.Sys().(syscall.WaitStatus); status.Signaled() {
				return 128 + int(status.Signal()), nil
			}
			return cmd.ProcessState.ExitCode(), nil
		}
	}
}
