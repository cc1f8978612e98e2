// Package commands implements the subcommands that do not hold a lease; package main dispatches the
// others. Each subcommand has a file of the same name, which defines its row in the command table.
//
// A subcommand returns an error, which package main prints and converts to an exit code. A
// subcommand that has already printed the problem returns an [invocation.ExitError].
package commands

import (
	"github.com/lockrun/lockrun/internal/cli/invocation"
	"github.com/lockrun/lockrun/internal/config"
)

// commands is the command table, in the order of the manual page. The entries without a function
// hold a lease, and are dispatched by package main.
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

// Rows returns the definitions of all documented subcommands, including those that package main
// dispatches.
func Rows() (rows config.Commands) {
	for _, command := range commands {
		rows = append(rows, command.row)
	}
	return rows
}

// AllRows returns Rows plus the hidden subcommand that the completion scripts call.
func AllRows() config.Commands { return append(Rows(), completeRow) }

// Do runs the subcommand that inv.Cfg selects.
func Do(inv *invocation.Invocation) error {
	if inv.Cfg.Subcommand == completeRow.Name {
		return doComplete(inv)
	}

	for _, command := range commands {
		if command.row.Name == inv.Cfg.Subcommand && command.do != nil {
			if err := checkDefaultStore(command.row, inv); err != nil {
				return err
			}

			result := command.do(inv)
			if mayBeMistyped(command.row, inv.Cfg, result) {
				hintAtKeys(inv)
			}
			return result
		}
	}
	panic("no handler is registered for the command " + inv.Cfg.Subcommand)
}

// PrintHelp prints the help for a subcommand that was called with --help.
func PrintHelp(inv *invocation.Invocation) error {
	return inv.Print(inv.Manual.Command(AllRows().Find(inv.Cfg.Subcommand)))
}
