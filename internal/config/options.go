package config

import (
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// verbSet is a set of lockrun's verbs.
type verbSet uint32

const (
	vRun verbSet = 1 << iota
	vStatus
	vHistory
	vUnlock
	vAcquire
	vRenew
	vRelease
	vInit
	vDoctor
	vPause
	vResume
	vServe
	vMetrics
	vVersion
	vCompletion
	vHelp
	vCheck
	vLogs

	vLease = vRun | vAcquire
	vStore = vLease | vRenew | vRelease | vStatus | vHistory | vUnlock | vInit | vDoctor | vPause | vResume | vServe | vMetrics | vCheck | vLogs
	vAny   = vStore | vVersion | vCompletion | vHelp
)

// Option defines one setting. Its flag, variable, file key, help and completion are all derived from it.
type Option struct {
	Group   string            // starts a group with this title in the help of run
	Name    string            // the flag without dashes
	Short   string            // one letter; "" for none
	at      func(*Config) any // where the value goes; its type says how it is read
	verbs   verbSet
	Arg     string // placeholder for the value; "" for a switch
	Def     string // the default in words
	Help    string
	Choices string // allowed values, separated by spaces; "" for any
	Many    bool   // repeatable; a variable has one value per line
	Setting bool   // has no flag
	zero    bool   // a duration that may be 0
	min     int64
	check   func(string) error // extra validation, or nil

	outer     bool // ignore the variable inside a job, where it belongs to the enclosing run
	flagOnly  bool
	notInFile bool
}

// Options lists all options, in the order of the help.
var Options = []Option{
	{Group: "The lock", Name: "key", Short: "k", at: func(c *Config) any { return &c.Key }, verbs: vLease | vRenew | vRelease, Arg: "KEY", Def: "required", outer: true,
		Help: "name of the lock, up to 255 bytes. Case-sensitive"},
	{Name: "backend", Short: "b", at: func(c *Config) any { return &c.backendNames }, verbs: vStore, Many: true, Arg: "URL|NAME", Def: "embedded SQLite",
		Help: "store that keeps the lock. If you repeat it, all of the stores must grant it"},
	{Name: "record", at: func(c *Config) any { return &c.recordName }, verbs: vRun, Arg: "URL|NAME", Def: "none",
		Help: "also copy the record of each run to this store"},
	{Name: "ttl", at: func(c *Config) any { return &c.TTL }, verbs: vLease | vRenew, Arg: "D|auto", Def: "60s",
		Help: "how long a crashed host blocks the job. A job survives a store outage of nearly half this time. With `auto`, it is derived from past runs"},
	{Name: "heartbeat", at: func(c *Config) any { return &c.Heartbeat }, verbs: vLease, Arg: "D", Def: "TTL/3",
		Help: "how often the lease is renewed, at most TTL/2"},
	{Name: "wait", at: func(c *Config) any { return &c.Wait }, verbs: vLease, zero: true, Arg: "D|forever", Def: "0",
		Help: "how long to wait if another run has the lock. With 0, skip at once"},
	{Name: "hold-at-least", at: func(c *Config) any { return &c.HoldAtLeast }, verbs: vLease, zero: true, Arg: "D", Def: "0",
		Help: "keep the lock this long after the start, even if the job ends sooner"},
	{Group: "The command", Name: "timeout", at: func(c *Config) any { return &c.Timeout }, verbs: vRun, Arg: "D", Def: "none",
		Help: "stop the command after this time, retries included"},
	{Name: "grace", at: func(c *Config) any { return &c.Grace }, verbs: vRun, Arg: "D", Def: "10s, at most TTL/6",
		Help: "time from TERM to KILL when lockrun stops the command. A TERM that you send is only forwarded"},
	{Name: "retries", at: func(c *Config) any { return &c.Retries }, verbs: vRun, Arg: "N", Def: "0",
		Help: "run the command again if it fails, up to N times, under the same lock"},
	{Name: "retry-delay", at: func(c *Config) any { return &c.RetryDelay }, verbs: vRun, zero: true, Arg: "D", Def: "1s",
		Help: "how long to wait before the first retry. It doubles each time"},
	{Name: "splay", at: func(c *Config) any { return &c.Splay }, verbs: vRun, zero: true, Arg: "D", Def: "0",
		Help: "wait up to D before the start, so that not all hosts ask at once. A host always waits the same time for a job"},
	{Group: "Who and when", Name: "holder", at: func(c *Config) any { return &c.Holder }, verbs: vLease | vUnlock | vPause, check: backends.CheckHolder, Arg: "NAME", Def: "$HOSTNAME, or the host name",
		Help: "the name that `status` and `history` show for this host"},
	{Name: "schedule", at: func(c *Config) any { return &c.Schedule }, verbs: vLease, check: checkSchedule, Arg: "CRON", Def: "none",
		Help: "allow one successful run per tick of this cron expression, across all hosts"},
	{Name: "run-id", at: func(c *Config) any { return &c.RunID }, verbs: vLease, check: backends.CheckRunID, Arg: "ID", Def: "none", outer: true,
		Help: "allow one successful run with this id, across all hosts"},
	{Name: "slots", at: func(c *Config) any { return &c.Slots }, verbs: vLease, Arg: "N", Def: "1", min: 1,
		Help: "how many runs may hold the lock at once"},
	{Group: "If something goes wrong", Name: "descendants", at: func(c *Config) any { return &c.Descendants }, verbs: vRun, Choices: "leave wait kill", Arg: "leave|wait|kill", Def: "leave",
		Help: "what to do with processes that the command leaves behind"},
	{Name: "on-lost", at: func(c *Config) any { return &c.OnLost }, verbs: vRun, Choices: "kill continue", Arg: "kill|continue", Def: "kill",
		Help: "what to do with the command if the lock is lost"},
	{Name: "on-unavailable", at: func(c *Config) any { return &c.OnUnavail }, verbs: vRun, Choices: "fail skip run fallback", Arg: "fail|skip|run|fallback", Def: "fail",
		Help: "what to do if the store does not answer: exit 69 (`fail`), exit 75 (`skip`), `run` without a lock, or use the lock of `--fallback`"},
	{Name: "fallback", at: func(c *Config) any { return &c.fallbackName }, verbs: vRun, Arg: "URL|NAME", Def: "embedded SQLite",
		Help: "store for `--on-unavailable fallback`"},
	{Name: "backend-timeout", at: func(c *Config) any { return &c.BackendTimeout }, verbs: vStore, Arg: "D", Def: backends.DefaultTimeout.String(),
		Help: "how long one request to the store may take"},
	{Group: "Reporting", Name: "exit-code", at: func(c *Config) any { return &c.ExitCodes }, verbs: vStore, Many: true, Arg: "NAME=N",
		Help: "exit with N instead of the code that has this name. Repeatable"},
	{Name: "keep-output", at: func(c *Config) any { return &c.KeepOutput }, verbs: vRun, Arg: "SIZE", Def: "0",
		Help: "keep the last SIZE bytes, at most 64KB, that a failed run printed. `lockrun logs` shows them"},
	{Name: "result-file", at: func(c *Config) any { return &c.ResultFile }, verbs: vRun, Arg: "FILE", Def: "none", outer: true,
		Help: "write what happened to this file, as JSON"},
	{Name: "hook", at: func(c *Config) any { return &c.Hooks }, verbs: vRun, Many: true, Arg: "EVENT=COMMAND", Def: "none", outer: true,
		Help: "run a shell command on an event: started, succeeded, failed, skipped, done, unavailable, fallback, lost, timeout. Repeatable"},
	{Name: "ping", at: func(c *Config) any { return &c.Ping }, verbs: vRun, check: checkHTTP, Arg: "URL", Def: "none", outer: true,
		Help: "report start and end to Healthchecks or a similar service"},
	{Name: "hook-timeout", at: func(c *Config) any { return &c.HookTimeout }, verbs: vRun, Arg: "D", Def: "10s",
		Help: "how long hooks and pings may take"},
	{Name: "token", at: func(c *Config) any { return &c.Token }, verbs: vUnlock | vRenew | vRelease | vLogs, Arg: "N", min: 1, outer: true, notInFile: true,
		Help: "token of the lease or run"},
	{Name: "force", at: func(c *Config) any { return &c.Force }, verbs: vUnlock, flagOnly: true,
		Help: "break the lock, whoever has it"},
	{Name: "while-pid", at: func(c *Config) any { return &c.WhilePID }, verbs: vAcquire, Arg: "PID", min: 1, Def: "none", flagOnly: true,
		Help: "renew the lease in the background while this process lives"},
	{Name: "for", at: func(c *Config) any { return &c.For }, verbs: vPause, Arg: "D", Def: "until resumed", notInFile: true,
		Help: "how long to pause"},
	{Name: "reason", at: func(c *Config) any { return &c.Reason }, verbs: vPause, check: backends.CheckReason, Arg: "TEXT", outer: true, notInFile: true,
		Help: "why the key is paused"},
	{Name: "json", at: func(c *Config) any { return &c.JSON }, verbs: vStatus | vHistory | vDoctor,
		Help: "print one JSON object per line"},
	{Name: "limit", Short: "n", at: func(c *Config) any { return &c.Limit }, verbs: vHistory, Arg: "N", Def: "20, or all with --json", min: 1,
		Help: "show at most N runs"},
	{Name: "since", at: func(c *Config) any { return &c.Since }, verbs: vHistory, check: checkSince, Arg: "D|TIME", Def: "all", notInFile: true,
		Help: "show runs that ended in the last D, or after TIME, like 2026-11-30 or \"2026-11-30 06:15\""},
	{Name: "outcome", at: func(c *Config) any { return &c.Outcomes }, verbs: vHistory, Many: true, check: checkOutcomes, Arg: "LIST", Def: "all", outer: true, notInFile: true,
		Help: "show only runs with these outcomes: " + outcomes + ". Separate several with commas"},
	{Name: "succeeded-within", at: func(c *Config) any { return &c.Within }, verbs: vCheck, Arg: "D", Def: "required",
		Help: "maximum age of the last success"},
	{Name: "print", at: func(c *Config) any { return &c.Print }, verbs: vInit, flagOnly: true,
		Help: "show what would be created, and create nothing"},
	{Name: "listen", at: func(c *Config) any { return &c.Listen }, verbs: vServe, check: checkListen, Arg: "ADDR", Def: defaultListen,
		Help: "address of the page. `:9170` is port 9170 on all addresses of this host"},
	{Group: "General", Name: "config", at: func(c *Config) any { return &c.ConfigFile }, verbs: vAny, Arg: "FILE", notInFile: true,
		Help: "read options from this TOML file"},
	{Name: "quiet", Short: "q", at: func(c *Config) any { return &c.Quiet }, verbs: vAny,
		Help: "print errors only"},
	{Name: "verbose", Short: "v", at: func(c *Config) any { return &c.Verbose }, verbs: vAny,
		Help: "also print what went well"},
	{Name: "log-format", at: func(c *Config) any { return &c.LogFormat }, verbs: vAny, Choices: "text json", Arg: "text|json", Def: "text",
		Help: "format of the messages on stderr"},
	{Name: "history-keep", at: func(c *Config) any { return &c.Keep.Runs }, Setting: true, verbs: vStore, Arg: "N", Def: "1000", min: 1,
		Help: "how many finished runs to keep for each key. Skipped runs are counted separately"},
	{Name: "history-days", at: func(c *Config) any { return (*days)(&c.Keep.Age) }, Setting: true, verbs: vStore, Arg: "N", Def: "90", min: 1,
		Help: "how many days to keep the history"},
	{Name: "done-days", at: func(c *Config) any { return (*days)(&c.Keep.DoneAge) }, Setting: true, verbs: vStore, Arg: "N", Def: "400", min: 1,
		Help: "how many days to remember that a tick or run id has succeeded"},
	{Name: "help", Short: "h", at: func(c *Config) any { return &c.Help }, verbs: vAny, flagOnly: true,
		Help: "show this help"},
}

// key is the option's name in a file.
func (o *Option) key() string { return strings.ReplaceAll(o.Name, "-", "_") }

func (o *Option) variable() string { return "LOCKRUN_" + strings.ToUpper(o.key()) }

// Flag returns the option's name in messages.
func (o *Option) Flag() string {
	if o.Setting {
		return o.key()
	}
	return "--" + o.Name
}

// findOption returns the option of this verb that has this flag, long or short, or nil.
func findOption(v *Verb, flag string) *Option {
	for i := range Options {
		if o := &Options[i]; v.Has(o) && !o.Setting && flag != "" && (o.Name == flag || o.Short == flag) {
			return o
		}
	}
	return nil
}

// optionByKey returns the option for a key like run_id, or nil if there is none or it is only a flag.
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
	defaultTTL    = time.Minute
	DefaultGrace  = 10 * time.Second
	defaultListen = "127.0.0.1:9170"

	// MinTTL is the shortest usable lease, since a renewal takes tens of milliseconds on a busy host.
	MinTTL       = 100 * time.Millisecond
	minHeartbeat = 10 * time.Millisecond

	// maxDuration keeps sums of durations far from overflow.
	maxDuration = 3650 * 24 * time.Hour
)
