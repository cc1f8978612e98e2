package config

import (
	"fmt"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/holder"
	"github.com/lockrun/lockrun/internal/ui"
)

// validate checks for missing options, and for options that conflict with each other.
func (s *resolver) validate() {
	c := s.cfg
	c.BackendsFlagged, c.ConfigFlagged = s.flagged("backend"), s.flagged("config")
	c.RecordFlagged, c.FallbackFlagged, c.OnUnavailableFlagged = s.flagged("record"), s.flagged("fallback"), s.flagged("on-unavailable")

	s.validateArguments()
	s.validateSelection()
	if s.subcommand.Check != nil && len(s.problems) == 0 { // Check would repeat the usage error
		s.subcommand.Check(&Input{Config: c, s: s})
	}
	s.validateKeys()
	s.resolveAdditionalKeys()

	if findOption(s.subcommand, "heartbeat") != nil {
		s.validateTimes()
	}
	s.validateStores()

	s.validateTicks()
	s.exclusive("quiet", "verbose", c.Quiet && c.Verbose, func() { c.Quiet = false }, func() { c.Verbose = false })
	s.validateStandby()
	s.validateAttempts()

	s.fillDefaults()
	s.resolveLiveOutput()
	s.validateEmbedded()
	s.warnAboutSchedule()
}

func (s *resolver) given(option string) bool { return s.chosen[option].level > fromDefault }

func (s *resolver) flagged(option string) bool { return s.chosen[option].level == fromFlag }

// defaultLiveOutputSize is the --keep-output that --live-output implies.
const defaultLiveOutputSize = 16 << 10

func (s *resolver) resolveLiveOutput() {
	c := s.cfg
	if c.LiveOutput && !s.given("keep-output") {
		c.KeepOutput = defaultLiveOutputSize
	}
	c.LiveOutput = c.LiveOutput && c.KeepOutput > 0
}

// fillDefaults sets the defaults that depend on the host, and notes which settings were explicit.
func (s *resolver) fillDefaults() {
	c := s.cfg
	c.ExplicitBackendTimeout = s.given("backend-timeout")

	c.Named = c.Holder != ""
	if !c.Named {
		c.Holder = s.hostname()
	}
}

func (s *resolver) validateArguments() {
	c, cmd := s.cfg, s.subcommand
	switch {
	case s.unknown != "" && c.Key == "" && c.shellLine == "":
		s.reject(exitUsage, "unknown command %s; %s", ui.Quoted(s.unknown), s.commandAdvice())
	case len(c.Keys) < cmd.MinArgs:
		s.reject(exitUsage, "an argument is missing; usage: %s", cmd.Usage(""))
	case cmd.MaxArgs != Unlimited && len(c.Keys) > cmd.MaxArgs:
		s.reject(exitUsage, "lockrun %s does not take the argument %s; usage: %s", cmd.Name, ui.Quoted(c.Keys[cmd.MaxArgs]), cmd.Usage(""))
	}
}

func (s *resolver) validateKeys() {
	var keys []string
	if s.cfg.Key != "" {
		keys = []string{s.cfg.Key}
	} else if !s.subcommand.PlainArgs {
		keys = s.cfg.Keys
	}

	for _, key := range keys {
		if err := backends.CheckKey(key); err != nil {
			s.reject(exitUsage, "%v", err)
		}
	}
}

// validateSelection allows one way to select keys: by name, with --prefix or with --all.
func (s *resolver) validateSelection() {
	c, named := s.cfg, len(s.cfg.Keys) > 0
	switch {
	case s.subcommand.PlainArgs:
	case c.All && (named || c.Prefix != ""):
		s.reject(exitUsage, "--all cannot be combined with a key or --prefix; remove one of them")
	case named && s.flagged("prefix"):
		s.reject(exitUsage, "--prefix cannot be combined with a key; remove one of them")
	case named:
		c.Prefix = ""
	}
}

// validateStandby disables standby for a run with neither a schedule nor a run id. That is an error
// only for the flag, because a variable or config file may set standby for all jobs.
func (s *resolver) validateStandby() {
	c := s.cfg
	if c.Standby > 0 && c.Schedule == "" && c.RunID == "" && s.subcommand.RunOptions != WrapsRuns {
		c.Standby = 0
		if s.flagged("standby") {
			s.conflict("--standby needs --schedule or --run-id to identify the run to take over", []string{"standby"})
		}
	}

	s.exclusive("standby", "replace", c.Standby > 0 && c.Replace, func() { c.Standby = 0 }, func() { c.Replace = false })
}

// validateAttempts rejects options that would start a job without counting the attempt. Precedence
// does not resolve these conflicts, because the limit must never be dropped silently.
func (s *resolver) validateAttempts() {
	c, from := s.cfg, s.chosen["attempts"].from
	if c.Attempts == 0 {
		return
	}
	if s.chosen["attempts"].level == fromFile {
		from += ": attempts"
	}

	forCrontab := s.subcommand.RunOptions == WrapsRuns || s.subcommand.Access == NoStore
	namedElsewhere := forCrontab || (s.subcommand.RunOptions == ExaminesRun && !s.flagged("attempts"))
	switch {
	case c.Schedule == "" && c.RunID == "" && !namedElsewhere:
		s.conflict("%s needs --schedule or --run-id, because attempts are counted per scheduled time or run id", []string{"attempts"}, from)
	case c.OnUnavailable == OnUnavailableRun || c.OnUnavailable == OnUnavailableFallback:
		s.conflict("%s cannot be enforced with --on-unavailable %s, because runs are not counted while the store is down; "+
			"use --on-unavailable fail, and add --wait to tolerate a store outage (for a scheduled job, at most two of its intervals)",
			[]string{"attempts", "on-unavailable"}, from, c.OnUnavailable)
	case c.Attempts == 1 && c.Retries > 0:
		s.conflict("%s 1 allows the command to start only once, but --retries %d would run the command again; use --retries 0, or allow more attempts",
			[]string{"attempts", "retries"}, from, c.Retries)
	}
}

// validateTimes rejects a TTL, heartbeat and grace period with which the lease cannot be renewed
// reliably, or could expire before the job is stopped. With --ttl auto it assumes the minimum TTL,
// so that a job is not rejected later because it has become faster.
func (s *resolver) validateTimes() {
	c := s.cfg
	ttl, lease := c.TTL, s.describe("ttl", c.TTL)
	if c.AutoTTL = ttl == 0; c.AutoTTL {
		ttl, lease = minAutoTTL, "the "+ui.Duration(minAutoTTL)+" that --ttl auto may choose"
		c.TTL = holder.DefaultTTL // provisional until the history is read
	}
	w := c.WithTTL(ttl)
	switch {
	case ttl < holder.MinTTL:
		s.conflict("%s is too short; use at least %s", []string{"ttl"}, lease, ui.Duration(holder.MinTTL))
	case w.Heartbeat > ttl/2:
		s.conflict("%s is more than half of %s, so one failed renewal would lose the lease; use at most %s", []string{"heartbeat", "ttl"},
			s.describe("heartbeat", w.Heartbeat), lease, ui.Duration(roundDown(ttl/2)))
	case w.Grace+w.Heartbeat >= ttl:
		s.conflict("%s is too long for %s: the lease could expire before the command is stopped; use less than %s", []string{"grace", "heartbeat", "ttl"},
			s.describe("grace", w.Grace), lease, ui.Duration(roundDown(ttl-w.Heartbeat)))
	case !c.AutoTTL:
		*c = *w
	}
}

// roundDown truncates a suggested limit, so that ui.Duration does not round it up to an invalid
// value.
func roundDown(d time.Duration) time.Duration {
	for _, unit := range []time.Duration{time.Minute, time.Second, 10 * time.Millisecond} {
		if d >= 60*unit {
			return d.Truncate(unit)
		}
	}
	return d.Truncate(time.Millisecond)
}

// describe formats a duration setting and its source for a message.
func (s *resolver) describe(name string, d time.Duration) string {
	set := s.chosen[name]
	switch set.level {
	case fromDefault:
		return "the default " + name + " " + ui.Duration(d)
	case fromFile:
		return set.from + ": " + name + " " + ui.Duration(d)
	}
	return set.from + " " + ui.Duration(d)
}

// validateStores rejects a store that is listed twice, because the run would block itself, and a
// store that is its own fallback.
func (s *resolver) validateStores() {
	c := s.cfg
	for i, st := range c.Backends {
		if slices.ContainsFunc(c.Backends[:i], st.Same) {
			s.conflict("%s names %s twice; remove one of them", []string{"backend"}, s.chosen["backend"].from, st.Shown())
		}
	}
	switch {
	case c.OnUnavailable != OnUnavailableFallback && s.flagged("fallback"):
		s.reject(exitUsage, "--fallback needs --on-unavailable fallback")
	case c.Fallback != nil && slices.ContainsFunc(c.Backends, c.Fallback.Same):
		s.conflict("the fallback is the same store as the backend (%s); choose a different store with --fallback", []string{"fallback", "on-unavailable", "backend"}, c.Fallback.Shown())
	}
}

// exclusive resolves two mutually exclusive options. The higher level wins, and a tie is a
// conflict.
func (s *resolver) exclusive(a, b string, both bool, dropA, dropB func()) {
	la, lb := s.chosen[a], s.chosen[b]
	switch {
	case !both:
	case la.level < lb.level:
		dropA()
	case la.level > lb.level:
		dropB()
	default:
		s.conflict("%s and %s cannot be combined; remove one of them", []string{a, b}, la.from, lb.from)
	}
}

// conflict records a conflict between options. It is a config error if none of them comes from a
// flag or a variable, and a usage error otherwise. For doctor, it goes into Config.Conflicts
// instead of failing the invocation.
func (s *resolver) conflict(format string, options []string, a ...any) {
	exit := exitConfig
	if slices.ContainsFunc(options, func(o string) bool { return s.chosen[o].level > fromFile }) {
		exit = exitUsage
	}
	p := Problem{exit, fmt.Sprintf(format, a...)}
	if s.subcommand.RunOptions == ExaminesRun {
		s.cfg.Conflicts = append(s.cfg.Conflicts, p)
	} else {
		s.problems = append(s.problems, p)
	}
}
