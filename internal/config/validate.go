package config

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/holder"
	"github.com/lockrun/lockrun/internal/ui"
)

// validate checks for missing options, and for options that conflict with each other.
func (s *resolver) validate() {
	c := s.cfg
	s.validateArguments()
	s.validateSelection()
	s.validateNeeds()
	s.validateTimes()
	s.validateStores()

	s.exclusive("schedule", "run-id", c.Schedule != "" && c.RunID != "", func() { c.Schedule = "" }, func() { c.RunID = "" })
	s.exclusive("quiet", "verbose", c.Quiet && c.Verbose, func() { c.Quiet = false }, func() { c.Verbose = false })
	s.validateStandby()

	s.fillDefaults()
	s.cautionEmbedded()
	s.cautionSchedule()
}

func (s *resolver) given(option string) bool { return s.chosen[option].level > fromDefault }

func (s *resolver) flagged(option string) bool { return s.chosen[option].level == fromFlag }

// fillDefaults sets what depends on the verb, the host or other options.
func (s *resolver) fillDefaults() {
	c, v := s.cfg, s.verb
	c.ExplicitBackendTimeout = s.given("backend-timeout")

	c.Named = c.Holder != ""
	if !c.Named {
		c.Holder = s.hostname()
	}

	switch {
	case c.shellLine != "":
		c.Command = []string{cmp.Or(Variable(s.env, "SHELL"), "/bin/sh"), "-c", c.shellLine}
	case v.is(vHistory) && c.Limit == 0 && !c.JSON:
		c.Limit = 20
	case v.is(vServe) && c.Listen == "":
		c.Listen = defaultListen
	case v.is(vMetrics) && c.Listen != "" && s.chosen["listen"].level != fromFlag: // it may be meant for serve
		s.caution("%s makes lockrun metrics keep serving instead of printing once; "+
			"give the address as --listen, and only to the command that should serve", s.chosen["listen"].from)
	case v.is(vStop) && !s.given("wait"):
		c.Wait = defaultStopWait
	case v.is(vCheck) && len(c.Keys) == 0 && !s.flagged("succeeded-within"):
		c.Within = 0
	case v.is(vCrontab):
		c.JobFlags = s.jobFlags()
	case c.Force:
		c.Token = 0
	}
}

func (s *resolver) validateArguments() {
	c, v := s.cfg, s.verb
	switch {
	case c.shellLine != "" && len(c.Command) > 0:
		s.reject(exitUsage, "-c takes the whole line as one argument, and no other command; write -c 'COMMAND ARG...'")
	case s.unknown != "" && c.Key == "":
		s.reject(exitUsage, "unknown command %s; to run it as a job: lockrun --key KEY -- %s", ui.Quoted(s.unknown), ui.OneLine(s.unknown))
	case v.is(vRun) && c.shellLine == "" && (len(c.Command) == 0 || c.Command[0] == ""):
		s.reject(exitUsage, "no command given; write it last: lockrun --key KEY -- COMMAND")
	case len(c.Keys) < v.minArgs:
		s.reject(exitUsage, "an argument is missing; write %s", v.Usage(""))
	case v.maxArgs >= 0 && len(c.Keys) > v.maxArgs:
		s.reject(exitUsage, "lockrun %s does not take the argument %s; write %s", v.Name, ui.Quoted(c.Keys[v.maxArgs]), v.Usage(""))
	case v.is(vLease|vRenew|vRelease) && c.Key == "":
		s.reject(exitUsage, "no key given; name the lock with --key KEY")
	}

	keys := c.Keys
	if c.Key != "" {
		keys = []string{c.Key}
	}
	for _, key := range keys {
		if err := backends.CheckKey(key); err != nil && v.is(vStore&^vCrontab) {
			s.reject(exitUsage, "%v", err)
		}
	}
}

// validateSelection allows one way to select keys: by name, with --prefix or with --all.
func (s *resolver) validateSelection() {
	c, named := s.cfg, len(s.cfg.Keys) > 0
	switch {
	case s.verb.is(vCrontab): // its argument is a file
	case c.All && (named || c.Prefix != ""):
		s.reject(exitUsage, "--all cannot be combined with a key or --prefix; leave one of them out")
	case named && s.flagged("prefix"):
		s.reject(exitUsage, "--prefix cannot be combined with a key; leave one of them out")
	case named:
		c.Prefix = ""
	case s.verb.is(vPause|vResume) && !c.All && c.Prefix == "":
		s.reject(exitUsage, "an argument is missing; write %s", s.verb.Usage(""))
	case s.flagged("succeeded-within") && !s.flagged("prefix"): // a script's $KEY may be empty
		s.reject(exitUsage, "an argument is missing; write lockrun check KEY... --succeeded-within D")
	}
}

// validateNeeds checks for options that the verb, or another option, needs.
func (s *resolver) validateNeeds() {
	c, v := s.cfg, s.verb
	switch {
	case len(s.problems) > 0: // the usage line has said it
	case v.is(vUnlock) && c.Force && s.flagged("token"):
		s.reject(exitUsage, "--force breaks any lease and --token only one; leave one of them out")
	case v.is(vUnlock) && !c.Force && !s.given("token"):
		s.reject(exitUsage, "no lease given; add --token N (see lockrun status), or --force to break any lease")
	case v.is(vCheck) && len(c.Keys) > 0 && !s.given("succeeded-within"):
		s.reject(exitUsage, "no time limit given; add one like --succeeded-within 26h")
	case v.is(vRenew|vRelease) && !s.given("token"):
		s.reject(exitUsage, "no token given; write --token and the number that lockrun acquire printed")
	case v.is(vAcquire) && !s.given("while-pid") && s.flagged("heartbeat"):
		s.reject(exitUsage, "--heartbeat needs --while-pid, or nothing renews the lease")
	case v.is(vStatus) && !c.Mine && s.flagged("holder"):
		s.reject(exitUsage, "--holder needs --mine")
	case c.Mine && len(c.Keys) == 0:
		s.reject(exitUsage, "--mine needs a key: lockrun status --mine KEY")
	case v.is(vStatus) && !c.Watch && s.flagged("interval"):
		s.reject(exitUsage, "--interval needs --watch")
	case v.is(vHistory) && !c.Follow && s.flagged("interval"):
		s.reject(exitUsage, "--interval needs --follow")
	}
}

// validateStandby needs a run with a name. A variable or a file may set standby for all jobs, also those without one.
func (s *resolver) validateStandby() {
	c := s.cfg
	if c.Standby > 0 && c.Schedule == "" && c.RunID == "" && !s.verb.is(vCrontab) {
		c.Standby = 0
		if s.flagged("standby") {
			s.conflict("--standby needs to know which run to finish; add --schedule or --run-id", []string{"standby"})
		}
	}

	s.exclusive("standby", "replace", c.Standby > 0 && c.Replace, func() { c.Standby = 0 }, func() { c.Replace = false })
}

// validateTimes rejects a lease that cannot be kept, or that could expire before the job is stopped. With --ttl auto it assumes the
// shortest lease, so that a job is not rejected one day for having become faster.
func (s *resolver) validateTimes() {
	c := s.cfg
	if s.verb.is(vRenew) {
		if _, given := s.chosen["ttl"]; !given {
			c.TTL = 0
		} else if c.TTL == 0 && s.chosen["ttl"].level == fromFlag { // in a file or variable, auto is meant for acquire
			s.reject(exitUsage, "--ttl auto is for new leases; leave it out to renew for as long as before")
		}
		return
	}
	ttl, lease := c.TTL, s.describe("ttl", c.TTL)
	if c.AutoTTL = ttl == 0; c.AutoTTL {
		ttl, lease = minAutoTTL, "the "+ui.Duration(minAutoTTL)+" that --ttl auto may give"
		c.TTL = holder.DefaultTTL // until the history is known
	}
	w := c.WithTTL(ttl)
	switch {
	case ttl < holder.MinTTL:
		s.conflict("%s is too short; use at least %s", []string{"ttl"}, lease, ui.Duration(holder.MinTTL))
	case w.Heartbeat > ttl/2:
		s.conflict("%s is more than half of %s, so one failed renewal would lose the lease; use at most %s", []string{"heartbeat", "ttl"},
			s.describe("heartbeat", w.Heartbeat), lease, ui.Duration(roundDown(ttl/2)))
	case w.Grace+w.Heartbeat >= ttl:
		s.conflict("%s is too long for %s, which could end before the command is stopped; use less than %s", []string{"grace", "heartbeat", "ttl"},
			s.describe("grace", w.Grace), lease, ui.Duration(roundDown(ttl-w.Heartbeat)))
	case !c.AutoTTL:
		*c = *w
	}
}

// roundDown truncates a suggested limit, so that ui.Duration does not round it up to an invalid value.
func roundDown(d time.Duration) time.Duration {
	for _, unit := range []time.Duration{time.Minute, time.Second, 10 * time.Millisecond} {
		if d >= 60*unit {
			return d.Truncate(unit)
		}
	}
	return d.Truncate(time.Millisecond)
}

// describe describes a duration setting and its source, for messages.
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

// validateStores rejects a store that is named twice, since it would block itself, or that is its own fallback.
func (s *resolver) validateStores() {
	c := s.cfg
	for i, st := range c.Backends {
		if slices.ContainsFunc(c.Backends[:i], st.Same) {
			s.conflict("%s names %s twice; leave one of them out", []string{"backend"}, s.chosen["backend"].from, st.Shown())
		}
	}
	switch {
	case c.Fallback == nil && s.chosen["fallback"].level == fromFlag:
		s.reject(exitUsage, "--fallback needs --on-unavailable fallback")
	case c.Fallback != nil && slices.ContainsFunc(c.Backends, c.Fallback.Same):
		s.conflict("the fallback is the same store as the backend (%s); name another with --fallback", []string{"fallback", "on-unavailable", "backend"}, c.Fallback.Shown())
	}
}

// exclusive resolves two mutually exclusive options. The higher level wins, and a tie is a conflict.
func (s *resolver) exclusive(a, b string, both bool, dropA, dropB func()) {
	la, lb := s.chosen[a], s.chosen[b]
	switch {
	case !both:
	case la.level < lb.level:
		dropA()
	case la.level > lb.level:
		dropB()
	default:
		s.conflict("%s and %s cannot be combined; leave one of them out", []string{a, b}, la.from, lb.from)
	}
}

// conflict reports a problem between options. It blames the file only if no flag or variable is involved. For doctor it is a finding.
func (s *resolver) conflict(format string, options []string, a ...any) {
	exit := exitConfig
	if slices.ContainsFunc(options, func(o string) bool { return s.chosen[o].level > fromFile }) {
		exit = exitUsage
	}
	p := Problem{exit, fmt.Sprintf(format, a...)}
	if s.verb.is(vDoctor) {
		s.cfg.Conflicts = append(s.cfg.Conflicts, p)
	} else {
		s.problems = append(s.problems, p)
	}
}
