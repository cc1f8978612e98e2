package main

import (
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/help"
	"github.com/lockrun/lockrun/internal/metrics"
)

// TestOptionsAreDocumented compares docs/options.md with the help. A table follows its name, which is in a comment.
func TestOptionsAreDocumented(t *testing.T) {
	const file = "docs/options.md"
	old := readFile(t, file)
	made := old
	for name, table := range map[string]string{
		"run":      optionTable(func(o *config.Option) bool { return !o.Setting && ofRun(o) }, false),
		"others":   optionTable(func(o *config.Option) bool { return !o.Setting && !ofRun(o) }, true),
		"settings": optionTable(func(o *config.Option) bool { return o.Setting }, false),
		"codes":    codeTable(),
	} {
		mark := "<!-- " + name + " -->\n"
		before, after, found := strings.Cut(made, mark)
		if !found {
			t.Fatalf("%s has no line %q", file, mark)
		}
		_, after, _ = strings.Cut(after, "\n\n")
		made = before + mark + table + "\n" + after
	}
	switch {
	case made == old:
	case *update:
		if err := os.WriteFile(file, []byte(made), 0o644); err != nil {
			t.Fatal(err)
		}
	default:
		t.Errorf("%s is out of date; run: go test . -run TestOptionsAreDocumented -update", file)
	}
}

// optionTable has a row for each of the options that are wanted.
func optionTable(want func(*config.Option) bool, verbs bool) string {
	var b strings.Builder
	b.WriteString("| option | default | meaning |\n|---|---|---|\n")
	for i := range config.Options {
		o := &config.Options[i]
		if o.Name == "help" || !want(o) {
			continue
		}
		name, about := o.Flag(), o.Help
		if o.Short != "" {
			name += ", -" + o.Short
		}
		if o.Arg != "" {
			name += " " + strings.ReplaceAll(o.Arg, "|", " or ")
		}
		if verbs {
			about = "`" + strings.Join(verbsOf(o), "`, `") + "`: " + about
		}
		fmt.Fprintf(&b, "| `%s` | %s | %s |\n", name, o.Def, about)
	}
	return b.String()
}

func ofRun(o *config.Option) bool { return slices.Contains(config.FindVerb("run").Flags(), o) }

func verbsOf(o *config.Option) (names []string) {
	for _, v := range config.Verbs {
		if slices.Contains(v.Flags(), o) {
			names = append(names, v.Name)
		}
	}
	return names
}

func codeTable() string {
	var b strings.Builder
	b.WriteString("| code | name | meaning |\n|---|---|---|\n")
	for _, e := range exitCodes {
		fmt.Fprintf(&b, "| %d | `%s` | %s |\n", e.Code, e.Name, e.Help)
	}
	return b.String()
}

func readFile(t *testing.T, file string) string {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// tableRows are the rows of the n-th table, from 0, in a file that has this heading, as cells.
func tableRows(t *testing.T, file, heading string, n int) (rows [][]string) {
	t.Helper()
	tables := strings.Split(readFile(t, file), "\n"+heading+"\n")
	if len(tables) < n+2 {
		t.Fatalf("%s has no table %q", file, heading)
	}
	for line := range strings.Lines(tables[n+1]) {
		line = strings.TrimSpace(line)
		if !strings.HasPrefix(line, "|") {
			break
		}
		cells := strings.Split(strings.Trim(line, "|"), "|")
		for i := range cells {
			cells[i] = strings.Trim(cells[i], " `")
		}
		if !strings.HasPrefix(cells[0], "---") {
			rows = append(rows, cells)
		}
	}
	return rows
}

func TestReadmeListsExitCodes(t *testing.T) {
	rows := tableRows(t, "README.md", "| code | name | meaning |", 0)
	if len(rows) < 6 {
		t.Errorf("README.md has only %d exit codes", len(rows))
	}
	for _, cells := range rows {
		if code := codeNamed(cells[1]); strconv.Itoa(code) != cells[0] {
			t.Errorf("README.md says %s for %q, which is %d", cells[0], cells[1], code)
		}
	}
}

// TestReadmeIsShort keeps what a newcomer has to read within a few minutes.
func TestReadmeIsShort(t *testing.T) {
	text := readFile(t, "README.md")
	if n := len(strings.Fields(text)); n > 1000 {
		t.Errorf("README.md has %d words; move something to docs/", n)
	}
	before, _, found := strings.Cut(text, "\ngo run . ")
	if n := len(strings.Fields(before)); !found || n > 40 {
		t.Errorf("the first command of README.md comes after %d words", n)
	}
}

// TestLinksLeadSomewhere follows the links between documents, and to files and headings.
func TestLinksLeadSomewhere(t *testing.T) {
	files, err := filepath.Glob("*.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, pattern := range []string{"docs/*.md", "docs/*/*.md"} {
		more, err := filepath.Glob(pattern)
		if err != nil {
			t.Fatal(err)
		}
		files = append(files, more...)
	}
	for _, file := range files {
		for _, m := range regexp.MustCompile(`\]\(([^):]*)\)`).FindAllStringSubmatch(readFile(t, file), -1) {
			path, heading, _ := strings.Cut(m[1], "#")
			to := filepath.Join(filepath.Dir(file), path)
			if path == "" {
				to = file
			}
			if _, err := os.Stat(to); err != nil {
				t.Errorf("%s: %v", file, err)
			} else if heading != "" && !slices.Contains(headings(readFile(t, to)), heading) {
				t.Errorf("%s: %s has no heading #%s", file, to, heading)
			}
		}
	}
}

// headings are those of a text, as links name them.
func headings(text string) (names []string) {
	for _, m := range regexp.MustCompile(`(?m)^#+ (.*)$`).FindAllStringSubmatch(text, -1) {
		name := regexp.MustCompile(`[^a-z0-9 -]`).ReplaceAllString(strings.ToLower(m[1]), "")
		names = append(names, strings.ReplaceAll(name, " ", "-"))
	}
	return names
}

// TestReadmeNamesEveryStore wants each scheme of stores.go in README.md or on a store's page.
func TestReadmeNamesEveryStore(t *testing.T) {
	for scheme := range drivers {
		if !strings.Contains(readFile(t, "README.md")+readFile(t, "docs/backends/redis.md")+readFile(t, "docs/backends/postgres.md"), scheme+"://") {
			t.Errorf("no document shows a URL that begins with %s://", scheme)
		}
	}
}

// TestDocsListEveryFieldOutcomeAndMetric compares docs/operating.md with what is printed.
func TestDocsListEveryFieldOutcomeAndMetric(t *testing.T) {
	const file = "docs/operating.md"
	told := func(heading string, n int) map[string]bool {
		words := map[string]bool{}
		for _, cells := range tableRows(t, file, heading, n) {
			for word := range strings.SplitSeq(cells[0], "`, `") {
				words[word] = true
			}
		}
		return words
	}
	same := func(what string, told map[string]bool, printed []string) {
		t.Helper()
		for _, w := range printed {
			if !told[w] {
				t.Errorf("%s does not mention %s %q", file, what, w)
			}
			delete(told, w)
		}
		for w := range told {
			t.Errorf("%s mentions %s %q, which does not exist", file, what, w)
		}
	}
	same("the record's field", told("| field | meaning |", 0), fieldsOf(t, backends.Record{}))
	same("the state's field", told("| field | meaning |", 1), fieldsOf(t, backends.State{}))
	same("the outcome", told("| outcome | meaning |", 0), metrics.Outcomes[:])
	same("the metric", told("| metric | meaning |", 0), metrics.Names())
}

// fieldsOf are the names in a value's JSON.
func fieldsOf(t *testing.T, v any) (names []string) {
	t.Helper()
	data, err := json.Marshal(v)
	if err != nil {
		t.Fatal(err)
	}
	var fields map[string]any
	if err := json.Unmarshal(data, &fields); err != nil {
		t.Fatal(err)
	}
	return slices.Collect(maps.Keys(fields))
}

var update = flag.Bool("update", false, "rewrite testdata and the tables of docs/options.md")

func TestHelpIsAsWritten(t *testing.T) {
	text := help.General
	for _, c := range config.Verbs {
		text += "\n=== " + c.Name + "\n" + manual().Verb(c)
	}
	const path = "testdata/help.golden"
	if *update {
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if text != string(want) {
		t.Errorf("help differs from %s; go test -run Help -update . rewrites it, then look at the difference:\n%s", path, text)
	}
}

func TestHelpIsComplete(t *testing.T) {
	for line := range strings.Lines(help.General) {
		if len(line) > 81 {
			t.Errorf("%d columns: %s", len(line)-1, line)
		}
	}
	if n := strings.Count(help.General, "\n"); n > 24 {
		t.Errorf("help has %d lines, and a small screen 24", n)
	}
	all := manual().Verb(config.FindVerb("run"))
	for _, e := range exitCodes {
		if !strings.Contains(all, "    "+e.Name+" ") {
			t.Errorf("help does not mention the exit code %s", e.Name)
		}
	}
	for _, c := range config.Verbs {
		if !regexp.MustCompile(`\b` + c.Name + `\b`).MatchString(help.General) {
			t.Errorf("help does not mention %s", c.Name)
		}
		for _, argv := range [][]string{{"help", c.Name}, {c.Name, "--help"}, {c.Name, "-h"}} {
			if got := invoke(t, untouched(t), nil, argv...); got.code != 0 || got.out != manual().Verb(c) || got.err != "" {
				t.Errorf("%q: %+v", argv, got)
			}
		}
	}
	if got := invoke(t, untouched(t), nil, "--help", "--", "x"); got.code != codeUsage {
		t.Errorf("help of a COMMAND: %+v", got)
	}
}
