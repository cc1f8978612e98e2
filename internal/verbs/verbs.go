// Package verbs has the commands that take no lease, each in the file of its name. Package main has the others.
//
// A command returns an error, which the program prints and turns into an exit code. If it has explained itself, it returns
// a [Verdict].
package verbs

import "github.com/lockrun/lockrun/internal/config"

// ByName has the commands.
var ByName = map[string]func(*Call) error{
	"check":      doCheck,
	"completion": doCompletion,
	"crontab":    doCrontab,
	"doctor":     doDoctor,
	"forget":     doForget,
	"help":       doHelp,
	"history":    doHistory,
	"init":       doInit,
	"logs":       doLogs,
	"metrics":    doMetrics,
	"migrate":    doMigrate,
	"pause":      doPause,
	"prune":      doPrune,
	"resume":     doResume,
	"serve":      doServe,
	"status":     doStatus,
	"stop":       doStop,
	"unlock":     doUnlock,
	"version":    doVersion,
}

// Explain prints the help of the command that was called with --help.
func Explain(c *Call) error { return c.print(c.Manual.Verb(config.FindVerb(c.Cfg.Verb))) }
