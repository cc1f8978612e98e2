package main

import (
	"errors"

	"github.com/lockrun/lockrun/internal/cli/invocation"
	"github.com/lockrun/lockrun/internal/client/run"
	"github.com/lockrun/lockrun/internal/config"
)

// lockrun's own exit codes follow sysexits.h, timeout(1) and the shell where possible. The
// command's exit code is passed through unchanged, or as 128+N if signal N killed the command.
const (
	codeOK            = 0
	codeFailed        = 1 // a subcommand failed, or the condition that it checks is false
	codeUsage         = 64
	codeUnavailable   = 69
	codeInternal      = 70
	codeSkipped       = 75
	codeDone          = 76
	codeConfig        = 78
	codeLost          = 79
	codeStopped       = 80
	codeTimeout       = 124
	codeCannotExecute = 126
	codeNotFound      = 127
)

// exitCodes are the codes that --exit-code can change.
var exitCodes = []config.ExitCode{
	{Name: "usage", Code: codeUsage, Help: "an option or key is invalid, or options conflict"},
	{Name: "unavailable", Code: codeUnavailable, Help: "the store was unreachable or rejected writes, so the command was not started"},
	{Name: "internal", Code: codeInternal, Help: "a bug in lockrun"},
	{Name: "skipped", Code: codeSkipped, Help: "another run holds the lock, the job is paused, or the --attempts limit was reached"},
	{Name: "done", Code: codeDone, Help: "a run with the same scheduled time or --run-id has already succeeded"},
	{Name: "config", Code: codeConfig, Help: "a configuration file is invalid or unreadable, or a shared store seems intended but is not selected"},
	{Name: "lost", Code: codeLost, Help: "the command was stopped because its lock was lost or was removed with lockrun unlock"},
	{Name: "stopped", Code: codeStopped, Help: "the command was stopped by lockrun stop or by a run with --replace"},
	{Name: "timeout", Code: codeTimeout, Help: "the command took longer than --timeout"},
	{Name: "cannot-execute", Code: codeCannotExecute, Help: "the command cannot be executed"},
	{Name: "not-found", Code: codeNotFound, Help: "the command was not found"},
}

func codeNamed(name string) int { return config.CodeNamed(exitCodes, name) }

// exitCode returns lockrun's exit code for a subcommand that returned err, which must be nil or
// satisfy [invocation.IsReported]. --exit-code remaps lockrun's own codes, but never the job's.
func exitCode(cfg *config.Config, err error) int {
	if status, ok := errors.AsType[invocation.Status](err); ok {
		if code, changed := cfg.ExitCodes[string(status)]; changed {
			return code
		}
	}
	return defaultCode(err)
}

// defaultCode returns the exit code for err before --exit-code is applied.
func defaultCode(err error) int {
	var (
		sig    invocation.Signalled
		exited invocation.Exited
		status invocation.Status
	)

	switch {
	case err == nil:
		return codeOK
	case errors.As(err, &sig):
		return 128 + int(sig)
	case errors.As(err, &exited):
		return int(exited)
	case errors.Is(err, invocation.ErrFailed), errors.Is(err, invocation.Status(run.No)):
		return codeFailed
	case errors.Is(err, invocation.ErrUsage):
		return codeUsage
	case errors.Is(err, invocation.ErrUnfinished):
		return codeSkipped
	case errors.As(err, &status):
		return codeNamed(string(status))
	}
	return codeInternal
}
