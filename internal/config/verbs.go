package config

import (
	"cmp"
	"slices"
	"strings"
)

// Verb defines one of lockrun's commands.
type Verb struct {
	Name    string
	bit     verbSet
	needs   string // required options, for the usage line
	Args    string // arguments, for the usage line
	Help    string // one line
	Long    string // more help, one paragraph per line
	minArgs int
	maxArgs int // -1: any number
}

// Usage returns the usage line, with optional as the placeholder for optional flags.
func (v *Verb) Usage(optional string) string {
	words := []string{"lockrun", v.Name, v.needs, optional, v.Args}
	return strings.Join(slices.DeleteFunc(words, func(w string) bool { return w == "" }), " ")
}

func (v *Verb) is(set verbSet) bool { return v.bit&set != 0 }

// Has reports whether the verb takes the option. doctor takes those of run to check them, and crontab to pass them on.
func (v *Verb) Has(o *Option) bool {
	ofRun := o.verbs&vRun != 0
	return v.is(o.verbs) || ofRun && v.is(vDoctor) || ofRun && v.is(vCrontab) && !o.perJob
}

// Verbs lists all verbs in the order of the help, starting with run.
var Verbs = []*Verb{
	{Name: "run", bit: vRun, needs: "--key KEY", Args: "-- COMMAND [ARG...]", maxArgs: -1,
		Help: "run a command unless it is already running",
		Long: "Always write -- before the command. lockrun starts it directly, without a shell. You can leave out the word run.\n" +
			"For pipes and redirections, give a shell line instead: lockrun --key KEY -c 'dump | gzip >file'"},
	{Name: "crontab", bit: vCrontab, Args: "[FILE]", maxArgs: 1,
		Help: "print a crontab with each job under a lock",
		Long: "It reads FILE or stdin, and changes nothing. Each job gets a key, its schedule, and the options that you give:\n" +
			"crontab -l | lockrun crontab -b prod --standby 1h >new && crontab new\n" +
			"It leaves alone @reboot, lines that are wrapped already, and a line below \"# lockrun: skip\"."},
	{Name: "status", bit: vStatus, Args: "[KEY...]", maxArgs: -1,
		Help: "show who runs what, since when, and until when",
		Long: "Without KEY it shows all keys. With KEY it exits 0 if all of them are held, and otherwise 1."},
	{Name: "history", bit: vHistory, Args: "[KEY]", maxArgs: 1,
		Help: "show finished and skipped runs, newest first"},
	{Name: "logs", bit: vLogs, Args: "KEY", minArgs: 1, maxArgs: 1,
		Help: "show the last output of a failed run",
		Long: "It shows the newest run that kept some (see --keep-output), or the one with this token."},
	{Name: "check", bit: vCheck, Args: "[KEY... --succeeded-within D]", maxArgs: -1,
		Help: "exit 0 if the jobs are healthy, or say why not and exit 1",
		Long: "Without KEY it names each job that needs a look, as the page does. With KEY it asks for a recent success.\n" +
			"Use it in monitoring, or before a job that needs the result of another:\n" +
			"lockrun check extract --succeeded-within 12h && lockrun --key load -- ./load"},
	{Name: "stop", bit: vStop, Args: "KEY", minArgs: 1, maxArgs: 1,
		Help: "stop a running job, on whichever host it runs",
		Long: "The job gets TERM, then KILL after its grace. It keeps the lock until its processes are gone.\n" +
			"stop exits 1 if nothing ran, or if the job did not stop in time."},
	{Name: "unlock", bit: vUnlock, Args: "KEY --token N|--force", minArgs: 1, maxArgs: 1,
		Help: "break the lock of a host that is gone",
		Long: "A job that still runs is stopped at its next heartbeat. Another host may start it before that, " +
			"so use lockrun stop if the host is alive. " +
			"It exits 1 if there was nothing to break."},
	{Name: "acquire", bit: vAcquire, needs: "--key KEY",
		Help: "take the lock for a shell script, and print its token",
		Long: "With --while-pid $$ the lease is renewed while the script lives. Without it, the lease ends after its TTL.\n" +
			"Release it with: lockrun release --key KEY --token TOKEN\n" +
			"lockrun cannot stop your script if the lease is lost. So call lockrun renew before each step that must not happen twice. " +
			"It exits 79 if the lease is gone.\n" +
			"If it gets no lease, acquire exits 75 (held or paused), 76 (already done) or 69 (the store does not answer)."},
	{Name: "renew", bit: vRenew, needs: "--key KEY --token N",
		Help: "extend a lease taken with acquire",
		Long: "It exits 79 if the lease is gone. --ttl takes a duration here, not auto."},
	{Name: "release", bit: vRelease, needs: "--key KEY --token N",
		Help: "release a lease taken with acquire",
		Long: "Add --status $? so that a failed script is recorded as failed. It exits 79 if the lease was gone."},
	{Name: "init", bit: vInit,
		Help: "create the table, topic or bucket that a store needs"},
	{Name: "doctor", bit: vDoctor,
		Help: "check the store and this host, and say how to fix problems",
		Long: "Give it a job's key and options to check those too. It exits 1 if a check fails."},
	{Name: "pause", bit: vPause, Args: "KEY|--all|--prefix P", maxArgs: 1,
		Help: "skip all runs of a key from now on. A running job continues"},
	{Name: "resume", bit: vResume, Args: "KEY|--all|--prefix P", maxArgs: 1,
		Help: "end a pause",
		Long: "--all and --prefix end only the pauses that were set in that way. A key that was paused by name stays paused."},
	{Name: "forget", bit: vForget, Args: "KEY", minArgs: 1, maxArgs: 1,
		Help: "remove a key with its history",
		Long: "It exits 1 if the key is held or unknown."},
	{Name: "prune", bit: vPrune,
		Help: "remove what is past its retention",
		Long: "It never removes a lease, a pause, a waiter, or a done-mark within done_days."},
	{Name: "migrate", bit: vMigrate,
		Help: "take over the data of an older lockrun",
		Long: "It locks the old binaries out for good, and exits 75 while one of them runs a job. " +
			"It deletes nothing, and you can repeat it."},
	{Name: "serve", bit: vServe,
		Help: "show all jobs on a web page",
		Long: "The page shows what runs, what failed and what is late, on all hosts that use the store. It is read-only and has no " +
			"login. Metrics for Prometheus are at /metrics."},
	{Name: "metrics", bit: vMetrics,
		Help: "print the metrics of all jobs for Prometheus, once",
		Long: "They are counted from the history, so they drop when the store deletes old runs. lockrun serve keeps counting."},
	{Name: "version", bit: vVersion,
		Help: "print the version"},
	{Name: "help", bit: vHelp, Args: "[COMMAND|man]", maxArgs: 1,
		Help: "explain a command, or print the manual page"},
	{Name: "completion", bit: vCompletion, Args: "bash|zsh|fish", minArgs: 1, maxArgs: 1,
		Help: "print a completion script for your shell"},
}

// FindVerb returns the verb of this name, or nil.
func FindVerb(name string) *Verb {
	for _, v := range Verbs {
		if v.Name == name {
			return v
		}
	}
	return nil
}

// Flags returns the verb's command line options, in the order of the help.
func (v *Verb) Flags() (all []*Option) {
	for i := range Options {
		if o := &Options[i]; v.Has(o) && !o.Setting {
			all = append(all, o)
		}
	}
	return all
}

// variants describes the options that mean something else for one verb, by verb and option.
var variants = map[[2]string]struct{ help, def string }{
	{"doctor", "key"}:     {def: "check no job"},
	{"renew", "ttl"}:      {def: "as first granted"},
	{"stop", "wait"}:      {help: "how long to wait until the job has stopped", def: "2m"},
	{"stop", "token"}:     {help: "stop only the run with this token"},
	{"pause", "wait"}:     {help: "how long to wait until running jobs have ended"},
	{"forget", "run-id"}:  {help: "forget only that this run id has succeeded"},
	{"crontab", "prefix"}: {help: "start each key with P"},
	{"metrics", "listen"}: {help: "keep serving the metrics at http://ADDR/metrics", def: "print them once"},
}

// DefaultIn describes the option's default for a verb.
func (o *Option) DefaultIn(v *Verb) string {
	return cmp.Or(variants[[2]string{v.Name, o.Name}].def, o.Def)
}

// HelpIn describes the option for a verb.
func (o *Option) HelpIn(v *Verb) string {
	switch {
	case v.is(vLease | vRelease | vDoctor | vCrontab):
	case o.Name == "record":
		return "the store to which the jobs copy their records"
	case o.Name == "on-unavailable":
		return "with `fallback`, include the store of `--fallback`"
	}
	return cmp.Or(variants[[2]string{v.Name, o.Name}].help, o.Help)
}

// FlagsOnly lists the options that have no variable.
func FlagsOnly() (flags []string) {
	for _, o := range Options {
		if o.flagOnly && o.Name != "help" {
			flags = append(flags, o.Flag())
		}
	}
	return flags
}
