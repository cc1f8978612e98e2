package terminal

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/record/reason"
	"github.com/lockrun/lockrun/internal/ui"
)

// Adviser writes the shell lines that reports advise.
//
// Such a line may be pasted hours later, when another host or person has long done the work. So none has --rerun, and
// --attempts allows just the next start. Most methods return "" if the line could not be pasted safely.
type Adviser struct {
	stores []string // the options that choose them
}

// AdviserFor returns an adviser whose lines name the stores as this command line does.
func AdviserFor(cfg *config.Config) Adviser {
	var stores []string
	for _, st := range cfg.Backends {
		if cfg.BackendsFlagged {
			stores = append(stores, cmp.Or(st.Name, st.URL))
		}
	}

	a := AdviserOf(stores)
	if path, err := filepath.Abs(cfg.ConfigFile); cfg.ConfigFlagged && err == nil { // it may choose the store, or define its name
		a.stores = append([]string{"--config", path}, a.stores...)
	}
	return a
}

// AdviserOf returns an adviser whose lines name these stores, without their passwords.
func AdviserOf(namesOrURLs []string) (a Adviser) {
	for _, store := range namesOrURLs {
		if strings.ContainsAny(store, ":/") {
			store = backends.WithoutSecrets(store)
		}
		if store != "" {
			a.stores = append(a.stores, "-b", store)
		}
	}
	return a
}

// Retry returns the line that runs this tick of a job in a crontab, or for "" the latest.
func (a Adviser) Retry(key, tick string, attempts int) string {
	return a.line("retry", key, runOptions(tick, attempts)...)
}

// Run returns the line that runs a job without a schedule. The store does not know the command.
func (a Adviser) Run(key, runID string, attempts int) string {
	return shellLine(slices.Concat([]string{"lockrun"}, a.stores, []string{"--key", key}, runOptions(runID, attempts), []string{"--", "COMMAND"}))
}

// MarkDone returns the line that records a success for a tick or run id, without starting its job.
func (a Adviser) MarkDone(key, runID string) string { return a.line("done", key, "--run-id", runID) }

// ForgetRun returns the line that undoes that of [Adviser.MarkDone].
func (a Adviser) ForgetRun(key, runID string) string { return a.line("forget", key, "--run-id", runID) }

// OwnLine returns what to add to a job's own line, so that it runs this tick at once.
func OwnLine(tick string, attempts int) string {
	return "--standby 0 " + shellLine(runOptions(tick, attempts))
}

// runOptions leaves out an option whose value is "" or 0.
func runOptions(runID string, attempts int) (options []string) {
	if runID != "" {
		options = append(options, "--run-id", runID)
	}
	if attempts > 0 {
		options = append(options, "--attempts", fmt.Sprint(attempts))
	}
	return options
}

// Stop returns the line that ends the run with this lease, and no later one.
func (a Adviser) Stop(key string, token int64) string {
	return a.line("stop", key, "--token", fmt.Sprint(token))
}

// StopRisk is the possible consequence of running the line of [Adviser.Stop].
const StopRisk = "this may leave its work incomplete"

// Forget returns the line that removes a retired job.
func (a Adviser) Forget(key string) string { return a.line("forget", key) }

// Check returns the line that says what is wrong with a job, and what can be done.
func (a Adviser) Check(key string) string {
	return shellLine(slices.Concat([]string{"lockrun", "check"}, a.stores, []string{"--prefix", key}))
}

// History returns the line that lists the runs of a job.
func (a Adviser) History(key string) string { return a.line("history", key) }

// Logs returns the line that prints the output of the run with this token. A run without a lease
// has the token 0, and its line selects the newest output.
func (a Adviser) Logs(key string, token int64) string {
	if token == 0 {
		return a.line("logs", key)
	}
	return a.line("logs", key, "--token", fmt.Sprint(token))
}

// Doctor returns the line that examines the stores.
func (a Adviser) Doctor() string { return a.Command("doctor") }

// Command returns the line for a subcommand with these arguments, for use within a sentence. If the
// line cannot be pasted safely, it returns only the name of the subcommand.
func (a Adviser) Command(name string, args ...string) string {
	return cmp.Or(shellLine(slices.Concat([]string{"lockrun", name}, a.stores, args)), "lockrun "+name)
}

// InRemedy adds the store options to the commands that a store's remedy names. A store cannot add
// them itself, because it does not know how the user selected it.
func (a Adviser) InRemedy(remedy string) string {
	for _, name := range []string{"doctor", "init", "migrate", "prune", "resume"} {
		remedy = strings.ReplaceAll(remedy, "lockrun "+name, a.Command(name))
	}
	return remedy
}

// Resume returns the line that ends the pause of a key.
func (a Adviser) Resume(key string) string { return a.line("resume", key) }

func (a Adviser) line(verb, key string, options ...string) string {
	words := slices.Concat([]string{"lockrun", verb}, a.stores)
	if strings.HasPrefix(key, "-") {
		return shellLine(slices.Concat(words, options, []string{"--", key}))
	}
	return shellLine(slices.Concat(words, []string{key}, options))
}

// shellLine returns "" if a word has a character that a report would have to escape. Such a line would name another key.
func shellLine(words []string) string {
	for i, word := range words {
		if ui.OneLine(word) != word {
			return ""
		}
		words[i] = ui.ShellWord(word)
	}
	return strings.Join(words, " ")
}

// Then ends a message with a line of an [Adviser], after its introduction. Without a line it returns "".
func Then(intro, line string) string {
	if line == "" {
		return ""
	}
	return intro + ": " + line
}

// WhereOutputIs says where to look for the output of a run whose record has none.
func WhereOutputIs(r *backends.Record) string {
	_, file, silent := reason.CutNoOutput(r.Reason)

	switch {
	case file != "":
		return fmt.Sprintf("the job's output was redirected to %s on %s", file, r.Holder)
	case silent:
		return "the job printed nothing or redirected its output; check for a log file on " + r.Holder
	case r.Outcome.Kind() != backends.KindFailure:
		return "check for a log file on " + r.Holder
	}
	return fmt.Sprintf("check for a log file on %s, or capture future output with --keep-output 16KB", r.Holder)
}
