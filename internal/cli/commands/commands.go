// Package commands has the commands that take no lease, each with its row in the file of its name.
// Package main has the others.
//
// A command returns an error, which the program prints and turns into an exit code. If it has explained itself, it returns
// an [invocation.ExitError].
package commands

import (
	"github.com/lockrun/lockrun/internal/cli/invocation"
	"github.com/lockrun/lockrun/internal/config"
)

// commands lists all commands in the order of the manual page. Those without a function take a lease.
var commands = []struct {
	row *config.Command
	do  func(*invocation.Invocation) error
}{
	{row: config.RunCommand},
	{crontabRow, doCrontab},
	{statusRow, doStatus},
	{historyRow, doHistory},
	{logsRow, doLogs},
	{checkRow, doCheck},
	{retryRow, doRetry},
	{doneRow, doDone},
	{hostsRow, doHosts},
	{stopRow, doStop},
	{unlockRow, doUnlock},
	{row: config.AcquireCommand},
	{row: config.RenewCommand},
	{row: config.ReleaseCommand},
	{initRow, doInit},
	{doctorRow, doDoctor},
	{pauseRow, doPause},
	{resumeRow, doResume},
	{forgetRow, doForget},
	{pruneRow, doPrune},
	{migrateRow, doMigrate},
	{serveRow, doServe},
	{metricsRow, doMetrics},
	{installRow, doInstall},
	{versionRow, doVersion},
	{helpRow, doHelp},
	{completionRow, doCompletion},
}

// Rows returns the rows of all commands, those of package main too.
func Rows() (rows config.Commands) {
	for _, command := range commands {
		rows = append(rows, command.row)
	}
	return rows
}

// AllRows is Rows with the one that only the completion scripts use.
func AllRows() config.Commands { return append(Rows(), completeRow) }

// Do carries out the command that inv names.
func Do(inv *invocation.Invocation) error {
	if inv.Cfg.Subcommand == completeRow.Name {
		return doComplete(inv)
	}

	for _, command := range commands {
		if command.row.Name == inv.Cfg.Subcommand && command.do != nil {
			result := command.do(inv)
			if mayBeMistyped(command.row, inv.Cfg, result) {
				hintAtKeys(inv)
			}
			return result
		}
	}
	panic("no handler is registered for the command " + inv.Cfg.Subcommand)
}

// Explain prints the help of the command that was called with --help.
func Explain(inv *invocation.Invocation) error {
	return inv.Print(inv.Manual.Command(AllRows().Find(inv.Cfg.Subcommand)))
}
