package crontab

import (
	"cmp"
	"path"
	"slices"
	"strings"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/proc/shellscript"
)

// A fault is a problem for which --apply refuses a line, unless the installed crontab has it
// already. Faults are not lint rules, because an installed line must draw no new warning.

// checkFaults adds a finding for each fault that the new crontab introduces.
func (r *rollout) checkFaults(before []*entry) {
	// A new host has no job to lose, and may get its config file after its crontab.
	if !r.ForThisHost || len(before) == 0 {
		return
	}

	losesLocks := slices.ContainsFunc(r.after, (*entry).isLocked) && !(r.hadLock && slices.ContainsFunc(before, (*entry).reinstalls))
	source := strings.Split(toUnixText(r.Source), "\n")

	affected := map[string][]*plan{}
	for _, e := range r.after {
		if e.planOrReboot == nil || e.planOrReboot.directive.ok {
			continue
		}

		var fault string
		switch was := r.predecessor[e]; {
		case losesLocks && e.reinstalls():
			fault = reinstalls
		case e.planOrReboot.directive.skip, was != nil && was.text == e.text && was.variables == e.variables:
		default:
			// A hand-written call can have the form of a converted one, and a key for each host.
			isGenerated := e.line > len(source) || strings.Trim(source[e.line-1], blanks) != e.text
			if isGenerated && !was.hasLockOnLocalJob() {
				fault = e.lockOnLocalJob()
			}
			if problem := e.whyNotStarted(); problem != "" && was.whyNotStarted() == "" {
				fault = problem
			}
		}
		affected[fault] = append(affected[fault], e.planOrReboot)
	}

	delete(affected, "")
	for fault, plans := range affected {
		f := adviseOnce(plans, fault)[0]
		r.report(Fault, f.Line, "%s", f.Text)
	}
}

// whyNotStarted returns the reason why lockrun would certainly refuse e on this host, or "".
func (e *entry) whyNotStarted() string {
	if e == nil || e.planOrReboot == nil || e.planOrReboot.locked == nil {
		return ""
	}

	v := e.planOrReboot.verdictOnThisHost()
	return cmp.Or(v.invalidValue, v.refusal)
}

// hasLockOnLocalJob reports whether converting the installed entry e gives no new lock to a job
// that every host needs.
func (e *entry) hasLockOnLocalJob() bool {
	return e != nil && e.isLocked() && (e.plan.byHand || e.lockOnLocalJob() != "")
}

// lockOnLocalJob returns the problem and its remedy if e keeps other hosts from running a job that
// each of them needs, or else "".
func (e *entry) lockOnLocalJob() string {
	p := e.plan
	if p == nil || !p.isConverted() || p.namesThisHost(strings.TrimPrefix(p.key(), p.prefix)) || !slices.ContainsFunc(p.stores, isShared) {
		return ""
	}

	s := p.readPastWrappers()
	work := localWork(s)
	if work == "" {
		return ""
	}

	// If the line also does other work, "skip" would repeat that work on every host.
	remedy := runEverywhere
	if slices.ContainsFunc(s.Commands, func(c shellscript.Command) bool {
		return isWork(c) && !maintainsHost(c, s) && !among(serviceManagers, c.Name())
	}) {
		remedy = p.hostRemedy()
	}
	if c := s.Commands; len(c) == 1 && c[0].Name() == "systemctl" && slices.Contains(c[0].Args(), "start") {
		remedy += waitForUnit
	}
	return work + onlyOneHost + remedy
}

// waitForUnit completes the remedy for a line that may start a job rather than a service.
const waitForUnit = "; but if the unit is a oneshot job that only one host should run, write systemctl start --wait instead"

func isShared(st config.Store) bool {
	u, err := backends.ParseURL(st.URL)
	return st.URL != "" && (err != nil || u.Scheme != "sqlite")
}

const serviceManagers = "systemctl service rc-service invoke-rc.d initctl launchctl supervisorctl monit sv pm2 apachectl apache2ctl"

// localWork describes how s maintains its host or starts a service on it, or returns "".
func localWork(s shellscript.Script) string {
	for _, c := range s.Commands {
		// -H addresses another host, and --wait runs the unit as a job.
		isOther := slices.ContainsFunc(c.Args(), func(arg string) bool {
			return strings.HasPrefix(arg, "-H") || strings.HasPrefix(arg, "--host") || arg == "--wait"
		})
		if among(serviceManagers, c.Name()) && slices.Contains(c.Args(), "start") && !isOther {
			return c.Name() + " starts a local service"
		}
	}
	return hostMaintenance(s)
}

// readPastWrappers returns the job's script, in which no wrapper hides a program.
func (p *plan) readPastWrappers() shellscript.Script {
	return shellscript.ReadPastWrappers(p.forShell(p.Host.Cron), p.vars.get)
}

const reinstalls = "the line installs this crontab without its locks, so jobs would run on every host; " +
	"replace its crontab command with lockrun crontab --apply FILE, giving lockrun's full path, this source file and any options that you pass to --apply, and " + markSkip

var crontabProgram = pattern(`^((/usr(/local)?)?/bin/)?crontab$`)

// reinstalls reports whether e, a line of a user's crontab, replaces that crontab with a file that
// lockrun has not converted.
func (e *entry) reinstalls() bool {
	if e.planOrReboot == nil || e.planOrReboot.System || len(e.command) > maxCommand || !strings.Contains(e.command, "crontab") {
		return false
	}

	s := e.planOrReboot.readPastWrappers()
	mayTargetOther := func(word string) bool { return among("su sudo doas runuser ssh "+containerClients, path.Base(word)) }

	var lists bool
	var files []string // "-" for stdin
	for _, c := range s.Commands {
		args := c.Args()

		switch {
		case slices.ContainsFunc(c.Words[:c.At+1], mayTargetOther), isLockrun(c.Words[c.At], e.planOrReboot.Program):
			return false
		case !crontabProgram().MatchString(c.Words[c.At]), anyAmong("python python3 perl php ruby node", c.Words[:c.At]):
		case slices.Equal(args, []string{"-l"}):
			lists = true
		case len(args) == 0:
			files = append(files, "-")
		case len(args) == 1 && (args[0] == "-" || !strings.HasPrefix(args[0], "-")):
			files = append(files, args[0])
		}
	}
	return slices.ContainsFunc(files, func(file string) bool { return !lists || !mayProduce(s, file) })
}

// mayProduce reports whether another command of s may write file, the input of crontab.
func mayProduce(s shellscript.Script, file string) bool {
	names := func(c shellscript.Command) bool {
		return !among("crontab cmp diff test [", c.Name()) && slices.Contains(c.Args(), file)
	}
	return file == "-" || isComputed(file) || slices.Contains(slices.Concat(s.Writes, s.Appends), s.Path(file)) || slices.ContainsFunc(s.Commands, names)
}

// warnReinstalls warns about the lines of a source file that --apply would refuse to install
// together with a lock.
func warnReinstalls(source string, o Options) (findings []Finding) {
	entries, _ := entriesOf(source, o)
	for _, e := range entries {
		if e.reinstalls() && !e.planOrReboot.directive.ok {
			findings = append(findings, Finding{Line: e.line, Text: reinstalls, Severity: Warning})
		}
	}
	return findings
}
