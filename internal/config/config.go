// Package config reads the command line, environment variables and config files. A single table in
// options.go defines all options.
package config

import (
	"cmp"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/holder"
)

// Config holds the validated settings of one invocation. The Options table documents each field,
// and comments here list the subcommands that use a field. A zero value means "not set", unless
// noted.
type Config struct {
	Subcommand string
	Keys       []string // arguments of any subcommand except run
	Command    []string // arguments of run, or the shell invocation for -c

	CommandBeforeDashes bool // Command starts before "--", so its first word may be a stray one
	HookBeforeCommand   bool // CommandBeforeDashes, and --hook is on the command line

	Key              string
	Backends         []Store // never empty
	Record, Fallback *Store
	BackendTimeout   time.Duration
	Keep             backends.Keep // only the limits that the user set

	ReadOnly   bool // open the stores read-only
	KeepLayout bool // opening a store must not migrate it
	NoCreate   bool // opening a store must not create a missing file

	JobKeep map[string]backends.Keep // prune: Keep for each key that has a [jobs.KEY] table

	BackendOmitted bool // no setting selects a store, and SeriousWarnings does not mention that

	ExplicitBackendTimeout bool // BackendTimeout was set by the user
	BackendsFlagged        bool // Backends was set on the command line
	RecordFlagged          bool // Record was set on the command line
	FallbackFlagged        bool // Fallback was set on the command line
	OnUnavailableFlagged   bool // OnUnavailable was set on the command line
	ConfigFlagged          bool // ConfigFile was set on the command line

	TTL, Heartbeat, Grace time.Duration // for renew, a TTL of 0 keeps the granted length
	AutoTTL               bool          // TTL, Heartbeat and Grace are provisional until WithTTL
	LockDelay             time.Duration
	Wait, HoldAtLeast     time.Duration
	Holder                string
	Named                 bool // Holder was set by the user
	About                 string
	Schedule, RunID       string
	BackfillZone          string // time zone of Schedule, if RunID is one of its ticks
	CatchUp               time.Duration
	PauseAfter            int
	Slots, Attempts       int
	With                  []holder.Key // keys of --with, followed by those of --with-slot
	Rerun, Replace        bool
	Standby               time.Duration

	Timeout, Splay time.Duration
	Retries        int
	RetryDelay     time.Duration
	Descendants    Descendants
	TrustExitCode  bool
	OnLost         OnLost
	OnUnavailable  OnUnavailable

	ExitCodes   map[string]int // by ExitCode.Name
	KeepOutput  Size
	LiveOutput  bool // implies KeepOutput > 0
	ResultFile  string
	MetricsFile string
	Pushgateway string              // secret
	Hooks       map[string][]string // commands by event; secret
	Ping        string              // secret
	Trace       string              // secret
	HookTimeout time.Duration       // limits each hook, ping and export

	Token     int64         // unlock, renew, release, logs, stop
	Latest    bool          // logs
	Status    *int          // release
	Force     bool          // unlock, crontab
	WhilePID  int           // acquire
	For       time.Duration // pause
	Reason    string        // pause, resume, forget, done
	JSON      bool          // status, history, hosts, doctor
	Limit     int           // history
	Since     string        // history; see ParseSince
	Outcomes  []string      // history; see OutcomesOf
	Within    time.Duration // check
	Print     bool          // init, prune, migrate, crontab
	Listen    string        // serve, metrics
	Host      string        // pause, resume, forget
	All       bool          // pause, resume
	Prefix    string        // selects keys, and is empty if Keys is set; crontab prepends it to keys
	Groups    []string      // metrics, serve
	Mine      bool          // status
	Watch     bool          // status
	Follow    bool          // history
	Interval  time.Duration // polling interval for Watch and Follow
	Idle      time.Duration // prune
	From      *Store        // migrate
	System    bool          // crontab
	Check     bool          // crontab
	Adopt     bool          // crontab
	Apply     bool          // crontab
	To        string        // crontab
	Undo      bool          // crontab
	Jobs      Jobs          // crontab
	Conflicts []Problem     // doctor: why a run would reject these settings

	AllowHosts []string // serve, metrics
	AllowUsers []string // serve
	StoreNames []string // completions

	ConfigFile           string
	Help, Quiet, Verbose bool
	LogFormat            LogFormat
	Warnings             []string // to be printed only on a terminal
	SeriousWarnings      []string // to be printed even without a terminal

	backendNames             []string // URLs or names, as written
	recordName, fallbackName string
	fromName                 string
	withKeys, withSlots      []string // raw values from all levels; see resolveAdditionalKeys
	shellLine                string
}

// ShellLine returns the argument of -c, or "".
func (c *Config) ShellLine() string { return c.shellLine }

// WaitForever is Config.Wait for --wait forever.
const WaitForever = holder.Forever

// ExitCode is one of lockrun's own exit codes.
type ExitCode struct {
	Name string // the NAME in --exit-code NAME=N
	Code int
	Help string // describes when lockrun exits with Code
}

// CodeNamed returns the exit code with the given name. It panics if codes has no such entry.
func CodeNamed(codes []ExitCode, name string) int {
	i := slices.IndexFunc(codes, func(e ExitCode) bool { return e.Name == name })
	return codes[i].Code
}

// Problem is an error in an invocation's arguments or configuration.
type Problem struct {
	Exit string // name of the exit code
	Text string // without secrets
}

// The values of Problem.Exit.
const (
	exitUsage  = "usage" // an error on the command line or in a variable
	exitConfig = "config"
)

// Read builds the configuration from argv (without the program name), env and the config files. If
// there are problems, it still returns what it could read, so that the caller can report them in
// the requested format.
func Read(subcommands Commands, argv, env []string, codes []ExitCode) (*Config, []Problem) {
	cl, err := parseArgs(subcommands, argv)
	s := &resolver{commandLine: cl, env: env, codes: codes, chosen: layer{}, cfg: defaults()}

	if s.subcommand.Access != NoStore || s.subcommand.MayBeProgram {
		s.variables = variableSettings(env)
		s.readFiles()
	}

	err = cmp.Or(s.checkSubcommandIsNoJob(), err)
	s.resolve()

	switch {
	case len(argv) == 0:
		return s.cfg, []Problem{{exitUsage, "nothing to do; use lockrun --key KEY -- COMMAND, or see lockrun help"}}
	case err != nil:
		return s.cfg, []Problem{{exitUsage, err.Error()}}
	case len(s.problems) == 0 && !s.cfg.Help:
		s.validate()
	}
	return s.cfg, s.problems
}

func defaults() *Config {
	return &Config{
		TTL: holder.DefaultTTL, Slots: 1,
		BackendTimeout: backends.DefaultTimeout, RetryDelay: time.Second, HookTimeout: 10 * time.Second,
		Interval: time.Second, ExitCodes: map[string]int{}, Hooks: map[string][]string{},
	}
}
