package config

// Input is the argument of Command.Check: the settings of an invocation, and the source of each.
type Input struct {
	*Config
	s *resolver
}

// Given reports whether a flag, a variable or a file sets the option.
func (in *Input) Given(option string) bool { return in.s.given(option) }

// Flagged reports whether the command line sets the option.
func (in *Input) Flagged(option string) bool { return in.s.flagged(option) }

// Source returns where the option was set, such as "LOCKRUN_TTL".
func (in *Input) Source(option string) string { return in.s.chosen[option].from }

// Reject records a usage error.
func (in *Input) Reject(format string, a ...any) { in.s.reject(exitUsage, format, a...) }

// MissingArgument records a usage error that shows the subcommand's usage line.
func (in *Input) MissingArgument() {
	in.Reject("an argument is missing; usage: %s", in.s.subcommand.Usage(""))
}

// WarnSerious warns about a valid setting that may silently cause harm. The message must give the
// remedy after a semicolon.
func (in *Input) WarnSerious(format string, a ...any) { in.s.warnSerious(format, a...) }
