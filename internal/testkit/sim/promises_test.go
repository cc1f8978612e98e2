package sim

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// promise maps a sentence of the manual to the mutants that break it. Each mutant names the rule
// that detects it.
type promise struct {
	quote   string
	mutants []string

	// test covers what the simulator does not run: a file, optionally followed by a space and the
	// name of a test in that file.
	test string
}

func brokenBy(quote string, mutants ...string) promise {
	return promise{quote: quote, mutants: mutants}
}
func testedBy(quote, test string) promise { return promise{quote: quote, test: test} }

// promisesNothing marks a sentence that only introduces or limits other sentences.
func promisesNothing(quote string) promise { return promise{quote: quote} }

// promises lists, for a page of the manual, the text in which every sentence needs an entry. An
// entry may also quote the rest of the page.
var promises = []struct {
	page, from, to string
	entries        []promise
}{
	{"docs/design.md", "- **Mutual exclusion.**", "\n\n", []promise{
		brokenBy("At most one job runs per key", "a lease ignores the clock's uncertainty", "a semaphore admits one job too many"),
		brokenBy("stops the job before the lease expires", "a job outlives a lease that it cannot renew", "a holder keeps running after its lease is lost"),
		brokenBy("If lockrun itself is killed or frozen", "the guard's deadline is after the expiry"),
		testedBy("lockrun itself is killed", "internal/proc/supervise/guard_linux_test.go TestGuardKillsTheTreeWhenLockrunDies"),
		testedBy("process kills the job", "internal/proc/supervise/guard_linux_test.go TestGuardKillsForAFrozenLockrun"),

		brokenBy("No job starts without a lease", "a job starts without a lease in silence", "every run continues without its store"),
		brokenBy("the run waits or exits 69", "no run waits for an unavailable store", "an outage exits as a skip"),
		brokenBy("You can override this", "--on-unavailable run is ignored"),

		brokenBy("A recorded success is not repeated", "lockrun done sets no done-mark", "a later attempt clears the done-mark"),
		brokenBy("exit 76", "a pause hides a success"),
		brokenBy("never started a second time", "one attempt too many", "a crash does not count as an attempt"),

		brokenBy("starts missed ticks", "the oldest owed tick is skipped"),
		brokenBy("restarts interrupted ones", "an interrupted tick is not caught up", "a standby does not restart an interrupted run"),
		brokenBy("as far back as the catch-up period", "the catch-up period is halved"),
		brokenBy("even if it fails", "a standby repeats a failure", "an owed tick repeats a failure"),

		brokenBy("a higher token than the previous lease", "a token is only the clock's time"),
		brokenBy("even after data loss", "tokens are not derived from the clock", "a token counts milliseconds"),
		brokenBy("the store's clock determines expiry", "leases follow the host's clock"),
		brokenBy("A wrong host clock", "ticks follow the host's clock"),

		brokenBy("free of deadlock", "a waiter loses its ticket between keys"),
		brokenBy("in arrival order", "the queue is ignored"),
		brokenBy("all of its keys or none", "an additional key is not locked", "a refused run keeps its other keys"),
		promisesNothing("can change the order"),
	}},

	{"docs/several-stores.md", "`--on-unavailable fallback` uses", "\n## ", []promise{
		brokenBy("if any store shows that the job is paused", "a pause in another store is ignored", "a run without a lock does not check the other stores"),

		brokenBy("uses a second store during an outage", "the fallback store is never used"),
		testedBy("Name that store with", "testscripts/scripts/fallback.txtar"),
		brokenBy("holds only the fallback store's lock", "a run falls back without the fallback's lock"),
		brokenBy("has no fencing token", "a run that falls back has a token"),
		brokenBy("warns that another host", "a run falls back unannounced", "a job starts without a lease in silence"),

		promisesNothing("only for a job that tolerates"),
		brokenBy("also acquires the fallback lock", "the fallback is locked only during an outage", "a lease in the fallback store excludes no run"),
		brokenBy("the job runs without that lock", "the fallback store is required", "an unavailable fallback causes no warning"),
		brokenBy("by up to 2.5 seconds", "the fallback may take a minute"),
		brokenBy("at least one second", "the fallback gets less than a second", "the fallback may take the whole TTL"),

		brokenBy("without waiting for recovery", "a run waits for recovery before it falls back"),
		brokenBy("until that lock or pause would expire", "an outage lets a waiter ignore the lease that it saw", "an outage lets a waiter ignore the pause that it saw"),
		brokenBy("A standby that saw another host", "a standby falls back when the lease of its run expires"),

		brokenBy("rejects your credentials", "a rejected password is no outage"),
		brokenBy("never starts the job if", "a store that needs migration counts as down", "a misconfigured host falls back"),

		testedBy("`--attempts` cannot be combined", "internal/config/resolve_test.go TestProblems"),
		brokenBy("`--catch-up` is suspended", "the previous tick counts as missed during an outage"),
	}},
}

var (
	codeBlock   = regexp.MustCompile("(?s)```.*?```")
	sentenceEnd = regexp.MustCompile(`[.:]\s*\n|\.\s+`) // does not match after a bold lead-in, which stays with its sentence
)

func TestEachPromiseHasAMutant(t *testing.T) {
	for _, p := range promises {
		page := readFromRepository(t, p.page)
		for _, entry := range p.entries {
			entry.check(t, p.page, page)
		}

		start := strings.Index(page, p.from)
		if start < 0 {
			t.Fatalf("%s does not contain %q", p.page, p.from)
		}
		section, _, _ := strings.Cut(page[start:], p.to)

		for _, sentence := range sentenceEnd.Split(codeBlock.ReplaceAllString(section, ""), -1) {
			quoted := func(entry promise) bool { return strings.Contains(sentence, entry.quote) }
			if sentence = strings.TrimSpace(sentence); sentence != "" && !slices.ContainsFunc(p.entries, quoted) {
				t.Errorf("promises_test.go has no entry for this sentence of %s; add one, with a mutant that breaks it: %s", p.page, sentence)
			}
		}
	}
}

// check verifies that the quoted text, the mutants and the test still exist.
func (p promise) check(t *testing.T, path, page string) {
	if !strings.Contains(page, p.quote) {
		t.Errorf("%s no longer says %q; update promises_test.go", path, p.quote)
	}

	for _, name := range p.mutants {
		if !slices.ContainsFunc(mutants, func(m mutant) bool { return m.name == name }) {
			t.Errorf("the promise %q names the unknown mutant %q", p.quote, name)
		}
	}

	if file, name, _ := strings.Cut(p.test, " "); file != "" && !strings.Contains(readFromRepository(t, file), name) {
		t.Errorf("the promise %q names the unknown test %s", p.quote, p.test)
	}
}

func readFromRepository(t *testing.T, path string) string {
	text, err := os.ReadFile(filepath.Join(repository, path))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}
