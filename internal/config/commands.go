package config

import (
	"cmp"
	"slices"
	"strings"
)

// Command describes one of lockrun's subcommands, with everything needed to parse its command line
// and print its help. lease_commands.go defines the subcommands that operate on a lease, and
// package commands defines the rest.
type Command struct {
	Name  string
	Needs string // required options, for the usage line
	Args  string // arguments, for the usage line
	Help  string // one-line summary
	Long  string // detailed help, one paragraph per line

	MinArgs, MaxArgs int  // MaxArgs may be Unlimited
	PlainArgs        bool // the arguments are not keys

	Access Access

	// MayBeProgram means that a job's program may have the same name. Such a subcommand reads the
	// variables and config files even if it uses no store; see checkSubcommandIsNoJob.
	MayBeProgram bool

	// Options lists the options that the subcommand takes in addition to the general options and
	// those implied by Access, separated by spaces.
	Options    string
	FlagsOnly  string             // options whose variables and file settings apply only to runs
	Variants   map[string]Variant // by Option.Name
	RunOptions RunOptions

	// RequiredStores lists the options ("record", "fallback") whose store must be usable. For an
	// unlisted option, an unusable store set by a variable or a config file only causes a warning.
	// It has no effect on run or with RunOptions, where both stores are always required.
	RequiredStores string

	// Check performs validation specific to the subcommand, and fills in its defaults. It may be
	// nil.
	Check func(*Input)

	scope scope // nonzero only for subcommands that operate on a lease; see Option.scope
}

// Unlimited is the value of Command.MaxArgs that allows any number of arguments.
const Unlimited = -1

// Access specifies whether a subcommand reads or writes the stores.
type Access int

// With --print, a subcommand with Writes access opens the stores read-only.
const (
	NoStore Access = iota
	Reads
	Writes
)

// RunOptions specifies why a subcommand accepts the options of run although it starts no job.
type RunOptions int

// The zero value means that the subcommand does not accept the options of run.
const (
	ExaminesRun RunOptions = iota + 1 // reports conflicting options as findings
	WrapsRuns                         // passes the options to jobs, possibly on other hosts
)

// Variant overrides an option's help and documented default for one subcommand. An empty field
// overrides nothing.
type Variant struct{ Help, Default string }

// Commands is a list of subcommands in the order of the manual page, starting with RunCommand.
type Commands []*Command

// Find returns the subcommand with the given name, or nil.
func (all Commands) Find(name string) *Command {
	for _, cmd := range all {
		if cmd.Name == name {
			return cmd
		}
	}
	return nil
}

// Usage returns the usage line, with optional as the placeholder for optional flags.
func (cmd *Command) Usage(optional string) string {
	words := []string{"lockrun", cmd.Name, cmd.Needs, optional, cmd.Args}
	return strings.Join(slices.DeleteFunc(words, func(w string) bool { return w == "" }), " ")
}

// Has reports whether the subcommand takes the option.
func (cmd *Command) Has(o *Option) bool {
	has := cmd.scope | ofAll
	if cmd.Access != NoStore {
		has |= ofStore
	}
	if cmd.Access != NoStore && cmd.scope == 0 {
		has |= ofOperator
	}
	if cmd.RunOptions == ExaminesRun || cmd.RunOptions == WrapsRuns && !o.perJob {
		has |= ofRun
	}

	return o.scope&has != 0 || lists(cmd.Options, o.Name)
}

// lists reports whether the space-separated list words contains name.
func lists(words, name string) bool {
	for word := range strings.FieldsSeq(words) {
		if word == name {
			return true
		}
	}
	return false
}

// describesRun reports whether the subcommand interprets its options as run does.
func (cmd *Command) describesRun() bool { return cmd == RunCommand || cmd.RunOptions != 0 }

// Flags returns the subcommand's command line options, in the order of the help.
func (cmd *Command) Flags() (all []*Option) {
	for i := range Options {
		if o := &Options[i]; cmd.Has(o) && !o.Setting {
			all = append(all, o)
		}
	}
	return all
}

// Origin classifies the reason why a subcommand takes an option.
type Origin int

// The help lists the options in this order.
const (
	Own       Origin = iota
	FromRun          // the subcommand examines or wraps runs
	FromStore        // common to all subcommands that use a store
	FromAll
)

// OriginIn returns the reason why cmd takes the option.
func (o *Option) OriginIn(cmd *Command) Origin {
	switch {
	case lists(cmd.Options, o.Name):
		return Own
	case o.scope&ofAll != 0:
		return FromAll
	case o.scope&ofRun != 0 && cmd.RunOptions != 0:
		return FromRun
	case o.scope&(ofStore|ofOperator) != 0:
		return FromStore
	}
	return Own
}

// DefaultIn returns the option's default as shown in the help of cmd.
func (o *Option) DefaultIn(cmd *Command) string { return cmp.Or(cmd.Variants[o.Name].Default, o.Def) }

// HelpIn returns the option's description in the help of cmd.
func (o *Option) HelpIn(cmd *Command) string {
	if cmd.scope == 0 && cmd.RunOptions == 0 {
		return cmp.Or(cmd.Variants[o.Name].Help, o.operatorHelp, o.Help)
	}
	return cmp.Or(cmd.Variants[o.Name].Help, o.Help)
}

// FlagsOnly lists the options that have no environment variable.
func FlagsOnly() (flags []string) {
	for _, o := range Options {
		if o.flagOnly && o.Name != "help" {
			flags = append(flags, o.Flag())
		}
	}
	return flags
}
