package terminal

import (
	"cmp"
	"fmt"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/record/reason"
	"github.com/lockrun/lockrun/internal/storekit/secret"
	"github.com/lockrun/lockrun/internal/ui"
)

// Adviser builds the shell commands that reports suggest to the operator.
//
// A command may be pasted hours later, after another host or operator has done the work, so no
// command uses --rerun, and --attempts allows only one more attempt. Most methods return "" if the
// command cannot be pasted safely.
type Adviser struct {
	// The options that select each kind of store.
	stores, record, fallback []string

	embedded     bool   // stores names the file of the embedded store
	precondition string // what the shell must provide; "" if the options suffice
}

// AdviserFor returns an Adviser whose commands select the stores with the same options as the
// current command line.
func AdviserFor(cfg *config.Config) Adviser {
	var stores []string
	for _, st := range cfg.Backends {
		if cfg.BackendsFlagged {
			stores = append(stores, cmp.Or(st.Name, st.URL))
		}
	}

	a := AdviserOf(stores)
	// The configuration file may select the store, or define the store's name.
	if path, err := filepath.Abs(cfg.ConfigFile); cfg.ConfigFlagged && err == nil {
		a.stores = append([]string{"--config", path}, a.stores...)
	}

	if st := cfg.Record; st != nil && cfg.RecordFlagged {
		a.record = storeOption("--record", cmp.Or(st.Name, st.URL))
	}
	if cfg.Fallback != nil && (cfg.OnUnavailableFlagged || cfg.FallbackFlagged) {
		a.fallback = []string{"--on-unavailable", "fallback"}
	}
	if st := cfg.Fallback; st != nil && cfg.FallbackFlagged {
		a.fallback = append(a.fallback, storeOption("--fallback", cmp.Or(st.Name, st.URL))...)
	}
	return a
}

// AdviserForAnyShell returns an Adviser for readers who may not share this process's variables,
// configuration files or user. Its commands name the stores however cfg selected them, and name the
// embedded store by embeddedURL. The exception is a URL that would not work without its secret; see
// [Adviser.Precondition].
func AdviserForAnyShell(cfg *config.Config, embeddedURL string) Adviser {
	var shown []string
	var withSecret *config.Store
	for _, st := range cfg.Backends {
		store := cmp.Or(st.Name, st.URL)
		shown = append(shown, withoutSecrets(store))
		if withoutSecrets(store) != store {
			withSecret = &st
		}
	}

	switch a := AdviserFor(cfg); {
	case cfg.BackendsFlagged && withSecret != nil:
		a.precondition = "commands on this page omit the password or token from the URL after -b, so add it before you run them"
		return a
	case cfg.BackendsFlagged:
		return a
	case withSecret != nil:
		a.precondition = fmt.Sprintf("commands on this page omit -b because the store's URL contains a secret, so run them where %s selects %s",
			withSecret.From, strings.Join(shown, " and "))
		return a
	}

	named, embedded := *cfg, cfg.Backends[0].URL == ""
	named.BackendsFlagged = true
	if embedded {
		named.Backends = []config.Store{{URL: embeddedURL}}
	}

	a := AdviserFor(&named)
	a.embedded = embedded
	return a
}

// Precondition returns a sentence that says what the commands need to reach the stores, or "" if
// they work as shown.
func (a Adviser) Precondition() string { return a.precondition }

// WithoutEmbedded returns an Adviser whose commands do not name the embedded store's file.
func (a Adviser) WithoutEmbedded() Adviser {
	if i := slices.Index(a.stores, "-b"); a.embedded && i >= 0 {
		a.stores = a.stores[:i]
	}
	return a
}

// AdviserOf returns an Adviser whose commands select the given stores. It removes passwords and
// tokens from URLs.
func AdviserOf(namesOrURLs []string) (a Adviser) {
	for _, store := range namesOrURLs {
		a.stores = append(a.stores, storeOption("-b", store)...)
	}
	return a
}

// AdviserOfLine returns an Adviser whose commands select the stores of a crontab line.
func AdviserOfLine(flags config.Flags) Adviser {
	a := AdviserOf(flags["backend"])
	a.record, a.fallback = storeOption("--record", flags.Last("record")), storeOption("--fallback", flags.Last("fallback"))
	if a.fallback != nil || flags.Last("on-unavailable") == "fallback" {
		a.fallback = append([]string{"--on-unavailable", "fallback"}, a.fallback...)
	}
	return a
}

// storeOption returns flag and the store without its secrets, or nil if the store is an invalid
// URL.
func storeOption(flag, nameOrURL string) []string {
	if store := withoutSecrets(nameOrURL); store != "" {
		return []string{flag, store}
	}
	return nil
}

// withoutSecrets returns a store's name or its URL without secrets, or "" for an invalid URL. It
// gives a placeholder for a URL that would name another store without its misplaced secret.
func withoutSecrets(nameOrURL string) string {
	if strings.ContainsAny(nameOrURL, ":/") {
		nameOrURL = backends.WithoutSecrets(nameOrURL)
	}
	if decoded, _ := url.PathUnescape(nameOrURL); secret.IsMisplacedIn(decoded) && !strings.HasPrefix(nameOrURL, "sqlite:") {
		return "URL"
	}
	return nameOrURL
}

func (a Adviser) options() []string { return slices.Concat(a.stores, a.record, a.fallback) }

// Unvalidated returns an Adviser for stores whose URLs no driver has accepted yet. It replaces each
// URL that has parameters with a placeholder, because an unsupported parameter may hold a password.
func (a Adviser) Unvalidated() Adviser {
	for _, words := range []*[]string{&a.stores, &a.record, &a.fallback} {
		*words = slices.Clone(*words)
		for i, word := range *words {
			if strings.Contains(word, "://") && strings.ContainsAny(word, "?=") {
				(*words)[i] = "URL"
			}
		}
	}
	return a
}

// Retry returns the command that runs a tick of a crontab job. An empty tick means the latest one.
func (a Adviser) Retry(key, tick string, attempts int) string {
	a.record, a.fallback = nil, nil // retry rejects these options, and uses those of the crontab line

	// retry would take the file's URL for another store than that of a line without -b.
	return a.WithoutEmbedded().line("retry", key, runOptions(tick, attempts)...)
}

// RunAnyway returns the command that runs a tick although it counts as done. It names no store, so this
// host must have only one line for key.
func RunAnyway(key, tick string) string {
	return Adviser{}.line("retry", key, "--run-id", tick, "--rerun")
}

// Run returns the command that runs an unscheduled job. It has a placeholder for the job's own
// command, which the store does not record. With a run id, the options override the job's own.
func (a Adviser) Run(key, runID string, attempts int) string {
	if attempts > 0 { // a run rejects --attempts with a fallback
		a.fallback = nil
	}

	options := runOptions(runID, attempts)
	if runID != "" {
		options = append(strings.Fields(ToRepeat), options...)
	}
	return shellLine(slices.Concat([]string{"lockrun"}, a.options(), []string{"--key", key}, options, []string{"--", "COMMAND"}))
}

// MarkDone returns the command that records a success for a tick or run id without starting the
// job, and acknowledges its duplicates. With an empty run id, the command only acknowledges.
func (a Adviser) MarkDone(key, runID string) string {
	return a.line("done", key, runOptions(runID, 0)...)
}

// ForgetRun returns the command that undoes [Adviser.MarkDone].
func (a Adviser) ForgetRun(key, runID string) string { return a.line("forget", key, "--run-id", runID) }

// ToRepeat holds the options with which a job's own command repeats an earlier run. A standby does
// not repeat a failure, and --replace would stop the current run.
const ToRepeat = "--standby 0 --replace=false"

// OwnLine returns the options that make a job's own lockrun command run the given tick immediately.
func OwnLine(tick string, attempts int) string {
	return ToRepeat + " " + shellLine(runOptions(tick, attempts))
}

// runOptions returns --run-id and --attempts, omitting an option whose value is empty or zero.
func runOptions(runID string, attempts int) (options []string) {
	if runID != "" {
		options = append(options, "--run-id", runID)
	}
	if attempts > 0 {
		options = append(options, "--attempts", fmt.Sprint(attempts))
	}
	return options
}

// Stop returns the command that stops the run with this fencing token, and cannot affect a later
// run.
func (a Adviser) Stop(key string, token int64) string {
	return a.line("stop", key, "--token", fmt.Sprint(token))
}

// StopRisk is the warning that accompanies the command from [Adviser.Stop].
const StopRisk = "this may leave its work incomplete"

// Pause returns the command that pauses a job for length, for use within a sentence.
func (a Adviser) Pause(key string, length time.Duration) string {
	return cmp.Or(a.line("pause", key, "--for", ui.Duration(length)), "lockrun pause")
}

// Forget returns the command that removes a retired job.
func (a Adviser) Forget(key string) string { return a.line("forget", key) }

// Check returns the command that diagnoses a job and suggests remedies.
func (a Adviser) Check(key string) string {
	return shellLine(slices.Concat([]string{"lockrun", "check"}, a.options(), []string{"--prefix", key}))
}

// History returns the command that lists the runs of a job.
func (a Adviser) History(key string) string { return a.line("history", key) }

// Logs returns the command that prints the output of the run with this token. A run without a lease
// has the token 0, for which the command omits --token and so selects the default run (see
// [LogQuery]).
func (a Adviser) Logs(key string, token int64) string {
	if token == 0 {
		return a.line("logs", key)
	}
	return a.line("logs", key, "--token", fmt.Sprint(token))
}

// Doctor returns the command that diagnoses the stores.
func (a Adviser) Doctor() string { return a.Command("doctor") }

// Command returns the command line for the subcommand name, for use within a sentence. If the line
// cannot be pasted safely, it omits the options and arguments.
func (a Adviser) Command(name string, args ...string) string {
	return cmp.Or(shellLine(slices.Concat([]string{"lockrun", name}, a.options(), args)), "lockrun "+name)
}

// InRemedy adds the store options to the commands that a store's remedy names. A store cannot add
// them itself, because it does not know how the user selected it.
func (a Adviser) InRemedy(remedy string) string {
	for _, name := range []string{"doctor", "init", "migrate", "prune", "resume"} {
		remedy = strings.ReplaceAll(remedy, "lockrun "+name, a.Command(name))
	}
	return remedy
}

// Resume returns the command that resumes a paused key.
func (a Adviser) Resume(key string) string { return a.line("resume", key) }

func (a Adviser) line(subcommand, key string, options ...string) string {
	words := slices.Concat([]string{"lockrun", subcommand}, a.options())
	if strings.HasPrefix(key, "-") {
		return shellLine(slices.Concat(words, options, []string{"--", key}))
	}
	return shellLine(slices.Concat(words, []string{key}, options))
}

// shellLine quotes and joins words. It returns "" if a word contains a character that a report
// would escape, because the escaped command could refer to a different key.
func shellLine(words []string) string {
	words = config.AttachDashes(words)
	for i, word := range words {
		if ui.OneLine(word) != word {
			return ""
		}
		words[i] = ui.ShellWord(word)
	}
	return strings.Join(words, " ")
}

// Then returns "intro: line" to end a message with a command from an [Adviser]. It returns "" if
// line is empty.
func Then(intro, line string) string {
	if line == "" {
		return ""
	}
	return intro + ": " + line
}

// WhereOutputIs suggests where to find the output of a run whose record has none.
func WhereOutputIs(r *backends.Record) string {
	_, file, silent := reason.CutNoOutput(r.Reason)
	// A script that uses acquire reports no tries, and a Go function has no exit code. Neither has
	// --keep-output.
	isCommand := r.Tries > 0 && r.ExitCode != nil

	switch {
	case file != "":
		return fmt.Sprintf("the job's output was redirected to %s on %s", file, r.Holder)
	case silent:
		return "the job printed nothing or redirected its output; check for a log file on " + r.Holder
	case r.Outcome.Kind() != backends.KindFailure, !isCommand:
		return "check for a log file on " + r.Holder
	}
	return fmt.Sprintf("check for a log file on %s, or capture future output with --keep-output 16KB", r.Holder)
}
