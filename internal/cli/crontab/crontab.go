// Package crontab wraps the jobs of a crontab in lockrun calls and unwraps them again. It also
// checks hand-written lockrun lines, warns where a lock may change a job's behaviour, and compares
// two crontabs. It takes text, and returns text and findings. Package installed reads and writes
// this host's crontabs, and package apply installs a converted one.
//
// A converted line has the form that [Wrap] generates, and a plain line does not call lockrun. A
// directive is a "# lockrun:" comment, which sets options for the next job or, with "defaults", for
// all following jobs. A source file contains plain lines and directives.
//
// # Stages
//
// The files are named for these stages, in order:
//
//  1. read: parse the text into jobs, and plan each job's key and options.
//  2. call: find and validate the lockrun calls that a line already has. Planning uses this stage.
//  3. convert: write the converted lines ([Wrap]). [Check] and [Undo] take this stage's place.
//  4. lint: warn about the plans.
//  5. adopt: write a source file, convert it, and add the warnings that only [Adopt] gives.
//  6. compare: match a converted crontab with the installed one ([Compare]).
//
// line.go gives --apply and retry access to an installed line. settings.go answers the questions
// about a line that several stages share.
//
// # The types that describe a line
//
// A job is a parsed line, and a plan adds the lock that it has or will get. An entry reduces a plan
// to what [Compare] needs, and a [Change] is the difference between two entries. A [Line] is one
// lockrun call of a job, for callers that need no plan. From a Line and cron's environment, package
// apply derives the core.InstalledJob that it reports to a store.
//
// # Readers that differ on purpose
//
// Where is the call? readShell guesses generously, so that nothing is locked twice; keys depend on
// it. startsOf reports only certain arguments, for refusals. unwrap recognises the converted text
// of any release. callsDirectly says whether the environment is cron's. callOfLockrun finds
// positions for editing.
//
// Which store? resolve and checkStarts use the caller's files, because the line may be for another
// host. jobSettings.of in package apply and checkStoreOf in package commands use cron's
// environment. In doubt, the first records nothing, and the second refuses to run the job.
//
// Which zone? cronZone is written into a line, alike under every cron. startZone is the zone that
// this host's cron obeys. runZone is the job's TZ, in which lockrun reads a schedule.
package crontab

import (
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/proc/shellscript"
)

// Limits on the size of a crontab. Debian's cron accepts 10,000 lines, and cronie accepts 10,000
// jobs per user.
const (
	MaxJobs  = 10_000
	MaxLines = 100_000
	MaxBytes = 16 << 20
)

// maxCandidates limits the number of jobs or variables that a line is compared with, so that a huge
// crontab does not take quadratic time.
const maxCandidates = 50

// maxCommand is the length of the longest command that Debian's cron accepts. Other cron
// implementations truncate longer commands.
const maxCommand = shellscript.MaxLine

// maxExpanded limits the length of a command after variable expansion. It is twice Linux's limit
// for a single argument.
const maxExpanded = 256 << 10

// Options controls how a crontab is parsed and converted.
type Options struct {
	System      bool   // the lines have a user column
	SystemFile  bool   // the file is at the path of a system crontab
	Zone        string // cron's time zone
	Host        Host
	ForThisHost bool // the result will be installed on this host
	NeedsUsers  bool // lockrun installs the result, so its users must exist

	Program  string          // the path of lockrun
	Commands config.Commands // lockrun's subcommands
	Jobs     config.Jobs     // options for every job; no line breaks
	Prefix   string          // prepended to every key

	// IsInstalled is set by --check if this host's cron runs the crontab, and requires IsDenied.
	IsInstalled bool
	// IsDenied reports whether the user's jobs certainly lack the permission to read a file.
	IsDenied func(user, file string) bool
	// PathLacksLockrun reports whether a job would certainly not find lockrun in the crontab's
	// PATH, or in cron's own if path is "". It is nil except for --check.
	PathLacksLockrun func(path string) bool

	// Source is the file that was converted, if the new crontab of [Compare] came from one.
	Source string
	// HasOtherSettings reports whether the user's jobs may get settings from neither the crontab nor
	// the config files in Jobs. It may be nil.
	HasOtherSettings func(user string) bool

	CheckStores func([]config.Store) error // validates store URLs; may be nil
	CheckURL    func(config.Store) error   // like CheckStores, but opens nothing; may be nil
	adopting    bool                       // also warn about programs that follow a wrapper's option values
	addsKeys    bool                       // every job will get a key comment, so no default key is used
	grouping    bool                       // report each lint warning once, as if its rule were shared
}

// converter makes one pass over a crontab, to convert or inspect it, and collects the findings.
type converter struct {
	Options
	lenient  bool // report errors only in lines that call lockrun
	findings []Finding
	warned   map[string]bool // texts that warnOnce has reported
	atReboot []*plan         // the @reboot lines, which are only validated
}
