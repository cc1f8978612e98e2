package config

import (
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// scope is a bit set of the kinds of subcommand that take an option. A subcommand can also list an
// option in Command.Options.
type scope uint8

const (
	ofAll      scope = 1 << iota
	ofStore          // subcommands that use a store
	ofOperator       // subcommands that use a store but no lease
	ofRun
	ofAcquire
	ofHolder // renew and release

	ofLease = ofRun | ofAcquire
)

// Option defines one setting. Its flag, environment variable, config file key, help and shell
// completion are all derived from this definition.
type Option struct {
	Group   string            // if set, starts a section with this title in run's help
	Name    string            // the flag without dashes
	Short   string            // one letter; "" for none
	at      func(*Config) any // returns the destination field, whose type selects the parser
	scope   scope
	Arg     string // placeholder for the value; "" for a switch
	Def     string // the default, as shown in the help
	Help    string
	Many    bool // repeatable; a variable has one value per line
	Setting bool // has no flag; set only by a variable or a config file
	zero    bool // the duration may be 0
	min     int64
	check   func(string) error // extra validation, or nil

	outer     bool // ignore the variable inside a job, where it belongs to the enclosing run
	flagOnly  bool
	notInFile bool
	perJob    bool // jobs cannot share a value, so lockrun crontab does not take it

	operatorHelp string // replaces Help for ofOperator subcommands
}

// Options lists all options, in the order of the help.
var Options = []Option{
	{Group: "Locking", Name: "key", Short: "k", at: func(c *Config) any { return &c.Key }, scope: ofLease | ofHolder, Arg: "KEY", Def: "required", outer: true, perJob: true,
		Help: "name of the lock, up to 255 bytes. Case-sensitive"},
	{Name: "backend", Short: "b", at: func(c *Config) any { return &c.backendNames }, scope: ofStore, Many: true, Arg: "URL|NAME", Def: "a local SQLite file",
		Help: "store that holds the lock. If repeated, every store must grant the lock", operatorHelp: "store that holds the locks. Repeatable"},
	{Name: "record", at: func(c *Config) any { return &c.recordName }, scope: ofStore, Arg: "URL|NAME", Def: "none",
		Help: "extra store to copy each run's record to", operatorHelp: recordsHelp},
	{Name: "ttl", at: func(c *Config) any { return &c.TTL }, scope: ofLease, Arg: "D|auto", Def: "60s",
		Help: "how long a lock lasts without renewal, for example if a host dies. Does not limit run time. Jobs survive a store outage of nearly TTL/2. `auto` derives the TTL from past runs"},
	{Name: "heartbeat", at: func(c *Config) any { return &c.Heartbeat }, scope: ofLease, Arg: "D", Def: "TTL/3",
		Help: "lease renewal interval, at most TTL/2"},
	{Name: "wait", at: func(c *Config) any { return &c.Wait }, scope: ofLease, zero: true, Arg: "D|forever", Def: "0",
		Help: "how long to wait if the lock is held or the store is unavailable. 0 gives up immediately. Under cron, allow at most two intervals of the schedule"},
	{Name: "hold-at-least", at: func(c *Config) any { return &c.HoldAtLeast }, scope: ofLease, zero: true, Arg: "D", Def: "0",
		Help: "minimum time to hold the lock, measured from the start of the run, even if the job finishes sooner"},
	{Name: "lock-delay", at: func(c *Config) any { return &c.LockDelay }, scope: ofLease, zero: true, Arg: "D", Def: "0",
		Help: "keep the lock this long after a job is killed, is stopped or times out, " +
			"in case its work (such as an SQL query) is still running"},
	{Name: "replace", at: func(c *Config) any { return &c.Replace },
		scope: ofLease, outer: true,
		Help: "stop the run that holds the lock, then start this run once the old one has exited"},
	{Group: "Running the command", Name: "command", Short: "c", at: func(c *Config) any { return &c.shellLine },
		scope: ofRun, Arg: "LINE", flagOnly: true, perJob: true,
		Help: "run this command line with $SHELL or /bin/sh, so that the lock also covers pipes and redirections"},
	{Name: "timeout", at: func(c *Config) any { return &c.Timeout }, scope: ofRun, Arg: "D", Def: "none",
		Help: "time limit for the command, including all retries"},
	{Name: "grace", at: func(c *Config) any { return &c.Grace }, scope: ofRun, Arg: "D", Def: "10s, or TTL/6 if less",
		Help: "time between SIGTERM and SIGKILL when lockrun stops the command. " +
			"If a SIGTERM that you send ends the command, its other processes first get this long to clean up"},
	{Name: "retries", at: func(c *Config) any { return &c.Retries }, scope: ofRun, Arg: "N", Def: "0",
		Help: "retry a failed command up to N times without releasing the lock"},
	{Name: "retry-delay", at: func(c *Config) any { return &c.RetryDelay }, scope: ofRun, zero: true, Arg: "D", Def: "1s",
		Help: "delay before the first retry, plus up to 100% jitter; doubled for each later retry"},
	{Name: "splay", at: func(c *Config) any { return &c.Splay }, scope: ofRun, zero: true, Arg: "D", Def: "0",
		Help: "delay the start by up to D to spread load on the store. The delay is fixed per host and job"},
	{Group: "Identity, scheduling and concurrency", Name: "holder", at: func(c *Config) any { return &c.Holder }, scope: ofLease, check: backends.CheckHolder, Arg: "NAME", Def: "$HOSTNAME, or the host name",
		Help: "this host's name in `status` and `history`"},
	{Name: "about", at: func(c *Config) any { return &c.About }, scope: ofLease, perJob: true, check: backends.CheckAbout, Arg: "TEXT", Def: "none", outer: true,
		Help: "job description for `status`, `check`, the web page and `history --json`, up to 255 bytes. Do not include secrets"},
	{Name: "schedule", at: func(c *Config) any { return &c.Schedule }, scope: ofLease, perJob: true, check: checkSchedule, Arg: "CRON", Def: "none",
		Help: "allow one successful run per tick (scheduled time) of this cron expression, across all hosts"},
	{Name: "run-id", at: func(c *Config) any { return &c.RunID }, scope: ofLease, perJob: true, check: backends.CheckRunID, Arg: "ID", Def: "none", outer: true,
		Help: "allow only one successful run with this ID across all hosts. With `--schedule`, ID must be a scheduled time"},
	{Name: "standby", at: func(c *Config) any { return &c.Standby },
		scope: ofLease, zero: true, Arg: "D", Def: "0", outer: true,
		Help: "if another host is executing the same run, wait up to D and take over if that host dies. Also waits out a store outage"},
	{Name: "catch-up", at: func(c *Config) any { return &c.CatchUp },
		scope: ofRun, zero: true, Arg: "D", Def: "0", outer: true,
		Help: "first execute the scheduled runs that were missed or interrupted in the last D, in order. " +
			"Each gets its scheduled time in `LOCKRUN_RUN_ID`"},
	{Name: "attempts", at: func(c *Config) any { return &c.Attempts },
		scope: ofLease, Arg: "N", Def: "no limit", min: 1, outer: true,
		Help: "start each scheduled run or `--run-id` at most N times across all hosts, counting crashed attempts"},
	{Name: "pause-after", at: func(c *Config) any { return &c.PauseAfter },
		scope: ofLease, Arg: "N", Def: "never", min: 1, outer: true,
		Help: "pause the key after N consecutive unsuccessful runs, until `lockrun resume` (circuit breaker)"},
	{Name: "rerun", at: func(c *Config) any { return &c.Rerun },
		scope: ofLease, outer: true, notInFile: true, perJob: true,
		Help: "repeat a run even if it has already succeeded or used up its `--attempts`"},
	{Name: "slots", at: func(c *Config) any { return &c.Slots }, scope: ofLease, Arg: "N", Def: "1", min: 1,
		Help: "allow N concurrent runs (counting semaphore)"},
	{Name: "with", at: func(c *Config) any { return &c.withKeys }, scope: ofLease, Many: true, Arg: "KEY", Def: "none", outer: true,
		Help: "also hold this key exclusively. The run acquires all of its keys or none. Repeatable"},
	{Name: "with-slot", at: func(c *Config) any { return &c.withSlots }, scope: ofLease, Many: true, Arg: "KEY=N", Def: "none", outer: true,
		check: checkSlotKey, Help: "also lock KEY, which up to N runs can hold concurrently. Repeatable"},
	{Group: "Failure handling", Name: "descendants", at: func(c *Config) any { return &c.Descendants }, scope: ofRun, Arg: "auto|leave|wait|kill", Def: "auto",
		Help: "how to handle processes that outlive the command. `auto` keeps the lock for up to an hour while workers run, but not for daemons"},
	{Name: "trust-exit-code", at: func(c *Config) any { return &c.TrustExitCode }, scope: ofRun, outer: true,
		Help: "count exit code 0 as a success even after SIGTERM or SIGINT. For scheduled jobs that finish their work despite the signal"},
	{Name: "on-lost", at: func(c *Config) any { return &c.OnLost }, scope: ofRun, Arg: "kill|continue", Def: "kill",
		Help: "what to do if the lock is lost: `kill` stops the command and exits 79; `continue` lets it finish, but another run may overlap it"},
	{Name: "on-unavailable", at: func(c *Config) any { return &c.OnUnavailable }, scope: ofRun | ofOperator, Arg: "fail|skip|run|fallback", Def: "fail",
		Help:         "what to do if the store is unavailable: `fail` exits 69, `skip` exits 75, `run` runs without a lock, `fallback` uses the `--fallback` store",
		operatorHelp: "set to `fallback` to use the `--fallback` store too"},
	{Name: "fallback", at: func(c *Config) any { return &c.fallbackName }, scope: ofRun | ofOperator, Arg: "URL|NAME", Def: "a local SQLite file",
		Help: "store for `--on-unavailable fallback`"},
	{Name: "backend-timeout", at: func(c *Config) any { return &c.BackendTimeout }, scope: ofStore, Arg: "D", Def: backends.DefaultTimeout.String(),
		Help: "timeout for a store request, which several stores share"},
	{Group: "Reporting", Name: "exit-code", at: func(c *Config) any { return &c.ExitCodes }, scope: ofStore, Many: true, Arg: "NAME=N",
		Help: "remap an exit code, as in `skipped=0`. Repeatable"},
	{Name: "keep-output", at: func(c *Config) any { return &c.KeepOutput }, scope: ofRun, Arg: "SIZE", Def: "0",
		Help: "store the last SIZE bytes (at most 64KB) of a failed run's output, for `lockrun logs`"},
	{Name: "live-output", at: func(c *Config) any { return &c.LiveOutput }, scope: ofRun, outer: true,
		Help: "make recent output of running and successful jobs available to `lockrun logs`. Implies `--keep-output 16KB`"},
	{Name: "result-file", at: func(c *Config) any { return &c.ResultFile }, scope: ofRun, Arg: "FILE", Def: "none", outer: true,
		Help: "write the run's result to this file as JSON"},
	{Name: "metrics-file", at: func(c *Config) any { return &c.MetricsFile },
		scope: ofRun, Arg: "FILE", Def: "none", outer: true,
		Help: "add this run to the metrics in FILE, for node_exporter's textfile collector"},
	{Name: "pushgateway", at: func(c *Config) any { return &c.Pushgateway },
		scope: ofRun, check: checkHTTP, Arg: "URL", Def: "none", outer: true,
		Help: "push this host's job metrics to a Prometheus Pushgateway"},
	{Name: "hook", at: func(c *Config) any { return &c.Hooks }, scope: ofRun, Many: true, Arg: "EVENT=COMMAND", Def: "none", outer: true,
		Help: "run a shell command on an event: problem, recovered, started, succeeded, failed, skipped, done, unavailable, fallback, lost, timeout, stopped, slow. Repeatable"},
	{Name: "ping", at: func(c *Config) any { return &c.Ping }, scope: ofRun, check: checkHTTP, Arg: "URL", Def: "none", outer: true,
		Help: "ping this URL (such as Healthchecks.io) when the job starts and ends"},
	{Name: "trace", at: func(c *Config) any { return &c.Trace },
		scope: ofRun, check: checkHTTP, Arg: "URL", Def: "none", outer: true,
		Help: "send an OpenTelemetry span for each run to this OTLP/HTTP endpoint, like http://localhost:4318. Sets TRACEPARENT for the job"},
	{Name: "hook-timeout", at: func(c *Config) any { return &c.HookTimeout }, scope: ofRun, Arg: "D", Def: "10s",
		Help: "timeout for hooks, pings and traces"},
	{Name: "token", at: func(c *Config) any { return &c.Token }, scope: ofHolder, Arg: "N", min: 1, outer: true, notInFile: true,
		Help: "fencing token of the lease or run"},
	{Name: "latest", at: func(c *Config) any { return &c.Latest }, flagOnly: true,
		Help: "show the newest run, not the newest failed run"},
	{Name: "status", at: func(c *Config) any { return &c.Status },
		Arg: "N", Def: "0", flagOnly: true,
		Help: "the script's exit code. If non-zero, the run is recorded as failed and can be retried. Required with a run id or schedule"},
	{Name: "force", at: func(c *Config) any { return &c.Force }, flagOnly: true,
		Help: "break the lock regardless of its holder"},
	{Name: "while-pid", at: func(c *Config) any { return &c.WhilePID }, scope: ofAcquire, Arg: "PID", min: 1, Def: "none", flagOnly: true,
		Help: "keep renewing the lease until process PID exits"},
	{Name: "all", at: func(c *Config) any { return &c.All },
		flagOnly: true,
		Help:     "all keys, including keys created later"},
	{Name: "prefix", at: func(c *Config) any { return &c.Prefix },
		check: backends.CheckKey, Arg: "P",
		Help: "include only keys that start with P"},
	{Name: "host", at: func(c *Config) any { return &c.Host },
		check: backends.CheckHolder, Arg: "NAME", flagOnly: true,
		Help: "host name, as shown by `lockrun hosts`"},
	{Name: "group", at: func(c *Config) any { return &c.Groups },
		Many: true, check: backends.CheckKey, Arg: "P",
		Help: "show all keys that start with P as one job. Repeatable"},
	{Name: "for", at: func(c *Config) any { return &c.For }, Arg: "D", Def: "until resumed", notInFile: true,
		Help: "how long to pause"},
	{Name: "reason", at: func(c *Config) any { return &c.Reason }, check: backends.CheckReason, Arg: "TEXT", outer: true, notInFile: true,
		Help: "why the key or the host is paused"},
	{Name: "json", at: func(c *Config) any { return &c.JSON },
		Help: "print one JSON object per line"},
	{Name: "limit", Short: "n", at: func(c *Config) any { return &c.Limit }, Arg: "N", Def: "20, or all with --json", min: 1,
		Help: "show at most N runs"},
	{Name: "since", at: func(c *Config) any { return &c.Since }, check: checkSince, Arg: "D|TIME", Def: "all", notInFile: true,
		Help: "show runs that ended in the last D, or after TIME, like 2026-11-30 or \"2026-11-30 06:15\""},
	{Name: "outcome", at: func(c *Config) any { return &c.Outcomes }, Many: true, check: checkOutcomes, Arg: "LIST", Def: "all", outer: true, notInFile: true,
		Help: "show only runs with these outcomes: " + outcomes + ". Separate several with commas"},
	{Name: "follow", at: func(c *Config) any { return &c.Follow },
		Short: "f", notInFile: true,
		Help: "list runs oldest first, then print new runs as they finish"},
	{Name: "mine", at: func(c *Config) any { return &c.Mine }, flagOnly: true,
		Help: "exit 0 only if every KEY is locked by this host (or by `--holder NAME`)"},
	{Name: "watch", at: func(c *Config) any { return &c.Watch },
		Short: "w", notInFile: true,
		Help: "refresh the status continuously"},
	{Name: "interval", at: func(c *Config) any { return &c.Interval },
		Arg: "D", Def: "1s", notInFile: true,
		Help: "how often `--watch` and `--follow` poll the store"},
	{Name: "succeeded-within", at: func(c *Config) any { return &c.Within }, Arg: "D", Def: "none",
		Help: "fail if KEY has not succeeded within D. Required with KEY"},
	{Name: "idle", at: func(c *Config) any { return &c.Idle },
		Arg: "D", Def: "keep all keys", flagOnly: true,
		Help: "also remove keys unused for this long"},
	{Name: "from", at: func(c *Config) any { return &c.fromName },
		Arg: "URL|NAME", Def: "the store itself", flagOnly: true,
		Help: "store to migrate the data from"},
	{Name: "adopt", at: func(c *Config) any { return &c.Adopt },
		flagOnly: true,
		Help:     "print a source file for `--apply`: the crontab, with job keys and default options added as comments"},
	{Name: "apply", at: func(c *Config) any { return &c.Apply },
		flagOnly: true,
		Help:     "add locks to the jobs in FILE, list the changes, and install the crontab. With `--system` but no `--to`, print the crontab instead"},
	{Name: "to", at: func(c *Config) any { return &c.To },
		Arg: "FILE", flagOnly: true,
		Help: "with `--apply --system`, the file to compare and replace, like /etc/cron.d/shop"},
	{Name: "system", at: func(c *Config) any { return &c.System },
		flagOnly: true,
		Help:     "the crontab has a user column, like /etc/crontab and /etc/cron.d"},
	{Name: "check", at: func(c *Config) any { return &c.Check },
		flagOnly: true,
		Help:     "only report problems in the crontab, and exit 1 if there are errors"},
	{Name: "undo", at: func(c *Config) any { return &c.Undo },
		flagOnly: true,
		Help:     "print the crontab with lockrun removed"},
	{Name: "print", at: func(c *Config) any { return &c.Print }, flagOnly: true,
		Help: "dry run: only show what would be done"},
	{Name: "listen", at: func(c *Config) any { return &c.Listen }, check: checkListen, Arg: "ADDR", Def: DefaultListen,
		Help: "address to listen on. `:9170` means port 9170 on all interfaces"},
	{Name: "allow-host", at: func(c *Config) any { return &c.AllowHosts },
		Many: true, check: checkHostName, Arg: "NAME",
		Help: "extra host name to accept in HTTP requests when listening on loopback. Repeatable"},
	{Name: "allow-user", at: func(c *Config) any { return &c.AllowUsers }, Many: true, Arg: "NAME",
		Help: "local user, by name or ID, who may also see stored output when listening on loopback. Repeatable"},
	{Group: "General", Name: "config", at: func(c *Config) any { return &c.ConfigFile }, scope: ofAll, Arg: "FILE", notInFile: true,
		Help: "read options from this TOML file"},
	{Name: "quiet", Short: "q", at: func(c *Config) any { return &c.Quiet }, scope: ofAll,
		Help: "print only errors and serious warnings (a run is dropped, may be duplicated or has no lock)"},
	{Name: "verbose", Short: "v", at: func(c *Config) any { return &c.Verbose }, scope: ofAll,
		Help: "also print progress and debug messages"},
	{Name: "log-format", at: func(c *Config) any { return &c.LogFormat }, scope: ofAll, Arg: "text|json", Def: "text",
		Help: "format of the messages on stderr"},
	{Name: "history-keep", at: func(c *Config) any { return &c.Keep.Runs }, Setting: true, scope: ofStore, Arg: "N", Def: "1000", min: 1,
		Help: "number of finished runs to keep in each key's history, not counting skipped runs"},
	{Name: "history-days", at: func(c *Config) any { return (*days)(&c.Keep.Age) }, Setting: true, scope: ofStore, Arg: "N", Def: "90", min: 1,
		Help: "how many days to keep the history"},
	{Name: "done-days", at: func(c *Config) any { return (*days)(&c.Keep.DoneAge) }, Setting: true, scope: ofStore, Arg: "N", Def: "400", min: 1,
		Help: "how many days a run stays marked as done, so it is not repeated"},
	{Name: "help", Short: "h", at: func(c *Config) any { return &c.Help }, scope: ofAll, flagOnly: true,
		Help: "show this help"},
}

const recordsHelp = "store that has a copy of the run history"

// key returns the option's name in a config file.
func (o *Option) key() string { return strings.ReplaceAll(o.Name, "-", "_") }

func (o *Option) variable() string { return "LOCKRUN_" + strings.ToUpper(o.key()) }

// Flag returns the option's name in messages.
func (o *Option) Flag() string {
	if o.Setting {
		return o.key()
	}
	return "--" + o.Name
}

// findOption returns the option of cmd with the given long or short flag name, or nil.
func findOption(cmd *Command, flag string) *Option {
	for i := range Options {
		if o := &Options[i]; flag != "" && (o.Name == flag || o.Short == flag) && !o.Setting && cmd.Has(o) {
			return o
		}
	}
	return nil
}

// optionByKey returns the option for a config file key such as run_id, or nil if the option does
// not exist or is available only as a flag.
func optionByKey(key string) *Option {
	name := strings.ReplaceAll(key, "_", "-")
	for i := range Options {
		if o := &Options[i]; o.Name == name && o.key() == key && !o.flagOnly {
			return o
		}
	}
	return nil
}

// Defaults and bounds.
const (
	// DefaultListen is the default listen address of lockrun serve.
	DefaultListen = "127.0.0.1:9170"

	// maxDuration keeps sums of durations far from overflow.
	maxDuration = 3650 * 24 * time.Hour
)
