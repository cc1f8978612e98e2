package config

import (
	"cmp"
	"errors"
	"maps"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strings"
)

// Call is the content of a command line alone, without environment variables or config files.
type Call struct {
	Subcommand, Key string
	Flags           Flags
	Command         []string

	line commandLine
}

// Inspect parses a lockrun command line found in a crontab. argv excludes the program name.
func Inspect(subcommands Commands, argv []string) (Call, error) {
	cl, err := parseArgs(subcommands, argv)
	s := &resolver{commandLine: cl}

	return Call{Subcommand: cl.subcommand.Name, Key: s.rawValue("key"), Flags: cl.options, Command: cl.args, line: cl}, err
}

// Flags holds the raw values of a run's options, by Option.Name.
type Flags map[string][]string

// directiveRun defines the options allowed in a crontab's "# lockrun:" comments.
var directiveRun = &Command{Name: "run", Access: Writes, Options: "prefix", scope: ofRun}

// ParseFlags parses words, which must consist only of run's options and --prefix.
func ParseFlags(words []string) (Flags, error) {
	cl := commandLine{subcommand: directiveRun, options: Flags{}}

	rest, err := cl.read(words)
	if err == nil && (len(rest) > 0 || slices.Contains(words, "--")) {
		err = errors.New("found an argument that is not an option; only options are allowed, such as --key NAME --timeout 1h")
	}
	return cl.options, err
}

// IsPerJob reports whether the named option is specific to one job, so that jobs cannot share its
// value.
func IsPerJob(name string) bool {
	o := findOption(RunCommand, name)
	return o != nil && o.perJob
}

// Last returns the effective (last) value of an option, or "".
func (f Flags) Last(name string) string {
	if values := f[name]; len(values) > 0 {
		return values[len(values)-1]
	}
	return ""
}

// Over returns base overridden by f, in the same way that flags override variables. Hooks, exit
// codes and additional keys are merged instead of replaced.
func (f Flags) Over(base Flags) Flags {
	merged := Flags{}
	maps.Copy(merged, base)

	for _, rivals := range [][2]string{{"standby", "replace"}, {"quiet", "verbose"}} {
		if f[rivals[0]] != nil || f[rivals[1]] != nil {
			delete(merged, rivals[0])
			delete(merged, rivals[1])
		}
	}
	if policy := f.Last("on-unavailable"); policy != "" && policy != "fallback" {
		delete(merged, "fallback")
	}

	for _, option := range AdditionalKeyOptions {
		delete(merged, option)
	}
	maps.Copy(merged, f)
	merged.addAdditionalKeys(base)

	for _, name := range []string{"hook", "exit-code"} {
		for _, pair := range base[name] {
			left, _, _ := strings.Cut(pair, "=")
			replaced := slices.ContainsFunc(f[name], func(p string) bool { return strings.HasPrefix(p, left+"=") })
			if f[name] != nil && !replaced {
				merged[name] = append(slices.Clip(merged[name]), pair)
			}
		}
	}
	return merged
}

// Words returns the flags as command-line arguments, in the order of the help.
func (f Flags) Words() (words []string) {
	for _, o := range RunCommand.Flags() {
		flag := o.Flag()
		if o.Short != "" {
			flag = "-" + o.Short
		}

		for _, value := range f[o.Name] {
			switch {
			case o.Arg != "":
				words = append(words, flag, value)
			case value == "true":
				words = append(words, flag)
			default:
				words = append(words, flag+"="+value)
			}
		}
	}
	return AttachDashes(words)
}

// Jobs holds what all jobs of a crontab share: the options to pass to them, and this host's config
// files.
type Jobs struct {
	Flags Flags

	files      []*configFile
	codes      []ExitCode
	userConfig string // as in resolver
}

// ForJobs returns the run options given on the command line, together with the config files.
func (in *Input) ForJobs() Jobs {
	flags := Flags{}
	for _, o := range RunCommand.Flags() {
		for _, value := range in.s.options[o.Name] {
			if whole, err := filepath.Abs(value); err == nil && o.Arg == "FILE" {
				value = whole // cron uses a different working directory
			}
			flags[o.Name] = append(flags[o.Name], value)
		}
	}

	return Jobs{Flags: flags, files: in.s.files, codes: in.s.codes, userConfig: in.s.userConfig}
}

// wrappedRun describes a run that may execute on another host, so its named store need not be
// defined on this one.
var wrappedRun = &Command{Name: "run", Access: Writes, RunOptions: WrapsRuns, scope: ofRun}

// Resolve returns the settings of a run with the given flags and environment. If they are invalid,
// it also returns the first problem as an error.
func (j Jobs) Resolve(flags Flags, env []string) (*Input, error) {
	return j.resolve(commandLine{subcommand: wrappedRun, options: flags}, env)
}

// CheckRun returns all stores of a run of call with the environment env, or the first reason why
// the run would be refused. It reads no password file, and accepts an undefined store name.
func (j Jobs) CheckRun(call Call, env []string) ([]Store, error) {
	in, err := j.resolve(call.line, env)
	if err != nil {
		return nil, err
	}

	stores := in.Backends
	for _, st := range []*Store{in.Record, in.Fallback} {
		if st != nil {
			stores = append(stores, *st)
		}
	}
	return stores, nil
}

// HasFilesOf reports whether the jobs of the named user read the same config files as j. The empty
// name means the current user.
func (j Jobs) HasFilesOf(name string) bool {
	if name == "" {
		return true
	}

	account, err := user.Lookup(name)
	if err != nil {
		return isAbsent(j.userConfig)
	}
	theirs := configIn(func(variable string) string { return Variable([]string{"HOME=" + account.HomeDir}, variable) })
	return theirs == j.userConfig || (isAbsent(theirs) && isAbsent(j.userConfig))
}

func isAbsent(path string) bool {
	_, err := os.Stat(path)
	return errors.Is(err, os.ErrNotExist)
}

// CheckValues returns an error if flags has a value that no run accepts, whatever its other
// settings are.
func (j Jobs) CheckValues(flags Flags) error {
	s := &resolver{commandLine: commandLine{subcommand: RunCommand, options: flags}, codes: j.codes, chosen: layer{}, cfg: defaults()}
	for _, o := range RunCommand.Flags() {
		for _, set := range s.settings(o) {
			s.chosen[o.Name] = set
			s.apply(o, set)
		}
	}

	s.validateKeys()
	s.cfg.Heartbeat, s.cfg.Grace = 0, 0 // their limits depend on the TTL, which may be set elsewhere
	s.validateTimes()
	return s.firstProblem()
}

func (j Jobs) resolve(line commandLine, env []string) (*Input, error) {
	s := &resolver{
		commandLine: line, inCrontab: true,
		env: env, variables: variableSettings(env), files: j.files, codes: j.codes,
		chosen: layer{}, cfg: defaults(),
	}

	s.resolve()
	if len(s.problems) == 0 {
		s.validate()
	}
	return &Input{Config: s.cfg, s: s}, s.firstProblem()
}

func (s *resolver) firstProblem() error {
	if len(s.problems) > 0 {
		return errors.New(s.problems[0].Text)
	}
	return nil
}

// StoresOf returns the stores of a run with the given flags and environment, which may be another
// user's. It reads the config files that such a run would read, but no password files.
func StoresOf(flags Flags, env []string) ([]Store, error) {
	stores, _, err := storesOf(flags, env, "backend")
	return stores, err
}

// StoresAndFallbackOf is like StoresOf, but also returns the run's fallback store, or nil.
func StoresAndFallbackOf(flags Flags, env []string) ([]Store, *Store, error) {
	return storesOf(flags, env, "backend", "on-unavailable", "fallback")
}

func storesOf(flags Flags, env []string, options ...string) (_ []Store, fallback *Store, _ error) {
	s := &resolver{
		commandLine: commandLine{subcommand: wrappedRun, options: flags},
		env:         env, variables: variableSettings(env), chosen: layer{}, cfg: defaults(),
	}

	s.readFiles()
	s.job = cmp.Or(flags.Last("key"), Variable(env, "LOCKRUN_KEY"))
	for _, name := range options {
		s.resolveOption(findOption(wrappedRun, name))
	}
	s.resolveStores()

	if len(s.problems) > 0 {
		return nil, nil, errors.New(s.problems[0].Text)
	}
	return s.cfg.Backends, s.cfg.Fallback, nil
}
