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
	"github.com/lockrun/lockrun/internal/drivers"
	"github.com/lockrun/lockrun/internal/report/metrics"
	"github.com/lockrun/lockrun/internal/report/terminal"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

// TestOptionsAreDocumented compares the tables in docs/options.md with the help. Each table follows
// an HTML comment that contains its name.
func TestOptionsAreDocumented(t *testing.T) {
	const file = "docs/options.md"
	generated := readFile(file)
	for name, table := range map[string]string{
		"run":      optionTable(func(o *config.Option) bool { return !o.Setting && ofRun(o) }, false),
		"others":   optionTable(func(o *config.Option) bool { return !o.Setting && !ofRun(o) }, true),
		"settings": optionTable(func(o *config.Option) bool { return o.Setting }, false),
		"flags":    "`" + strings.Join(config.FlagsOnly(), "`, `") + "`.\n",
		"codes":    codeTable(),
	} {
		mark := "<!-- " + name + " -->\n"
		before, after, found := strings.Cut(generated, mark)
		if !found {
			t.Fatalf("%s has no line %q", file, mark)
		}
		_, after, _ = strings.Cut(after, "\n\n")
		generated = before + mark + table + "\n" + after
	}
	wantFile(t, file, generated)
}

// TestTranslationsAreDocumented compares docs/comparison.md with the hints for other tools'
// options.
func TestTranslationsAreDocumented(t *testing.T) {
	page := readFile("docs/comparison.md")
	for _, tr := range config.Translations {
		row := fmt.Sprintf("| `%s` | %s |\n", strings.ReplaceAll(tr.Options, " ", "`, `"), tr.Advice)
		if !strings.Contains(page, row) {
			t.Errorf("docs/comparison.md lacks the row\n%s", row)
		}
	}
}

// wantFile checks that file contains generated. With -update, it rewrites the file instead.
func wantFile(t *testing.T, file, generated string) {
	switch {
	case generated == readFile(file):
	case *update:
		if err := os.WriteFile(file, []byte(generated), 0o644); err != nil {
			t.Fatal(err)
		}
	default:
		t.Errorf("%s is out of date; run: go test . -run %s -update", file, t.Name())
	}
}

// optionTable returns a Markdown table of the options that want selects.
func optionTable(want func(*config.Option) bool, perCommand bool) string {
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
		if perCommand {
			about = meaningsOf(o)
		}
		fmt.Fprintf(&b, "| `%s` | %s | %s |\n", name, o.Def, about)
	}
	return b.String()
}

func ofRun(o *config.Option) bool { return slices.Contains(config.RunCommand.Flags(), o) }

// meaningsOf lists the subcommands that accept o, grouped by the option's help text.
func meaningsOf(o *config.Option) string {
	var meanings []string
	commands := map[string][]string{}

	for _, cmd := range manual().Commands {
		if !slices.Contains(cmd.Flags(), o) {
			continue
		}

		meaning := o.HelpIn(cmd)
		if commands[meaning] == nil {
			meanings = append(meanings, meaning)
		}
		commands[meaning] = append(commands[meaning], cmd.Name)
	}

	for i, meaning := range meanings {
		meanings[i] = "`" + strings.Join(commands[meaning], "`, `") + "`: " + meaning
	}
	return strings.Join(meanings, ". ")
}

func codeTable() string {
	var b strings.Builder
	b.WriteString("| code | name | meaning |\n|---|---|---|\n")
	for _, e := range exitCodes {
		fmt.Fprintf(&b, "| %d | `%s` | %s |\n", e.Code, e.Name, e.Help)
	}
	return b.String()
}

func readFile(file string) string { return string(testutil.Must(os.ReadFile(file))) }

// tableRows returns the cells of the nth table in file that has the header line heading, counting
// from 0.
func tableRows(t *testing.T, file, heading string, n int) (rows [][]string) {
	t.Helper()
	tables := strings.Split(readFile(file), "\n"+heading+"\n")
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

func TestReadmeNamesExitCodesCorrectly(t *testing.T) {
	found := regexp.MustCompile("(\\d+) \\(`([a-z-]+)`\\)").FindAllStringSubmatch(readFile("README.md"), -1)
	if len(found) < 3 {
		t.Errorf("README.md has only %d exit codes", len(found))
	}
	for _, match := range found {
		if code := codeNamed(match[2]); strconv.Itoa(code) != match[1] {
			t.Errorf("README.md says %s for %q, which is %d", match[1], match[2], code)
		}
	}
}

// TestReadmeStartsWithACommand checks that the simplest command line and the commands to try first
// are on the README's first screen.
func TestReadmeStartsWithACommand(t *testing.T) {
	text := readFile("README.md")

	for start, most := range map[string]int{"\nlockrun --key ": 35, "`-b URL`": 95, "\n```shell\ngo run . ": 120, "\nmake test": 145, "(docs/tutorial.md)": 160} {
		before, _, found := strings.Cut(text, start)
		if n := len(strings.Fields(before)); !found || n > most {
			t.Errorf("README.md has %q after %d words", start, n)
		}
	}
}

// TestIndexListsEveryPage checks docs/README.md. A store's page may be linked from docs/stores.md
// instead.
func TestIndexListsEveryPage(t *testing.T) {
	index := readFile("docs/README.md")

	for pattern, text := range map[string]string{"docs/*.md": index, "docs/backends/*.md": index + readFile("docs/stores.md")} {
		for _, page := range testutil.Must(filepath.Glob(pattern)) {
			if name := strings.TrimPrefix(page, "docs/"); name != "README.md" && !strings.Contains(text, "("+name+")") {
				t.Errorf("docs/README.md does not list %s", page)
			}
		}
	}
}

// TestOldReleasesStayOutOfTheManual checks that only the pages in mayName mention earlier releases.
func TestOldReleasesStayOutOfTheManual(t *testing.T) {
	releases := regexp.MustCompile(`(?m)^## \[(\d.*?)\]`).FindAllStringSubmatch(readFile("CHANGELOG.md"), -1)
	mayName := []string{"docs/upgrading.md", "docs/internals.md"}

	for _, page := range slices.Concat(testutil.Must(filepath.Glob("docs/*.md")), testutil.Must(filepath.Glob("docs/*/*.md"))) {
		for _, release := range releases[1:] {
			text := strings.ReplaceAll(readFile(page), "Consul "+release[1], "") // another program's version
			named := regexp.MustCompile(`(^|[^\d.])` + regexp.QuoteMeta(release[1]) + `\b`).MatchString(text)
			if named && !slices.Contains(mayName, page) {
				t.Errorf("%s mentions release %s; move that text to docs/upgrading.md", page, release[1])
			}
		}
	}
}

// TestLinksResolve checks that relative links in the documentation point to existing files and
// headings.
func TestLinksResolve(t *testing.T) {
	var files []string
	for _, pattern := range []string{"*.md", "docs/*.md", "docs/*/*.md"} {
		files = append(files, testutil.Must(filepath.Glob(pattern))...)
	}
	for _, file := range files {
		prose := regexp.MustCompile("(?ms)^```go\n.*?^```$").ReplaceAllString(readFile(file), "") // a generic call looks like a link
		for _, m := range regexp.MustCompile(`\]\(([^):]*)\)`).FindAllStringSubmatch(prose, -1) {
			path, heading, _ := strings.Cut(m[1], "#")
			to := filepath.Join(filepath.Dir(file), path)
			if path == "" {
				to = file
			}
			if _, err := os.Stat(to); err != nil {
				t.Errorf("%s: %v", file, err)
			} else if heading != "" && !slices.Contains(headings(readFile(to)), heading) {
				t.Errorf("%s: %s has no heading #%s", file, to, heading)
			}
		}
	}
}

// TestMessagesCiteExistingSections checks the paths of the manual that appear in Go code.
func TestMessagesCiteExistingSections(t *testing.T) {
	citation := regexp.MustCompile(`[ "](docs/[a-z/-]+\.md)(?:#([a-z0-9-]+))?`)

	testutil.Check(t, filepath.WalkDir(".", func(file string, _ os.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(file, ".go") || strings.HasSuffix(file, "_test.go") {
			return err
		}
		for _, m := range citation.FindAllStringSubmatch(readFile(file), -1) {
			if page, err := os.ReadFile(m[1]); err != nil || (m[2] != "" && !slices.Contains(headings(string(page)), m[2])) {
				t.Errorf("%s cites%s, which does not exist", file, m[0])
			}
		}
		return nil
	}))
}

// headings returns the anchor names of the Markdown headings in text.
func headings(text string) (names []string) {
	for _, m := range regexp.MustCompile(`(?m)^#+ (.*)$`).FindAllStringSubmatch(text, -1) {
		name := regexp.MustCompile(`[^a-z0-9 -]`).ReplaceAllString(strings.ToLower(m[1]), "")
		names = append(names, strings.ReplaceAll(name, " ", "-"))
	}
	return names
}

// TestDocsNameEveryStore checks that each URL scheme appears in docs/stores.md or on a store's
// page.
func TestDocsNameEveryStore(t *testing.T) {
	text := readFile("docs/stores.md")
	for _, page := range testutil.Must(filepath.Glob("docs/backends/*.md")) {
		text += readFile(page)
	}

	for scheme := range drivers.ByScheme {
		if !strings.Contains(text, scheme+"://") {
			t.Errorf("no document shows a URL that begins with %s://", scheme)
		}
	}
}

// TestDocsListEveryFieldOutcomeAndMetric compares docs/reference.md with lockrun's output.
func TestDocsListEveryFieldOutcomeAndMetric(t *testing.T) {
	const file = "docs/reference.md"
	same := func(what string, table int, printed []string) {
		var listed []string
		for _, cells := range tableRows(t, file, "| "+what+" | meaning |", table) {
			listed = append(listed, strings.Split(cells[0], "`, `")...)
		}
		slices.Sort(listed)
		if want := slices.Sorted(slices.Values(printed)); !slices.Equal(listed, want) {
			t.Errorf("%s lists the %ss\n%q, want\n%q", file, what, listed, want)
		}
	}
	same("field", 0, fieldsOf(t, backends.Record{}))
	same("field", 1, fieldsOf(t, terminal.StatusLine{}))
	same("outcome", 0, strings.Fields(strings.Trim(fmt.Sprint(config.AllOutcomes), "[]")))

	var ofStore []string
	measuredByRuns := regexp.MustCompile(`_acquire_|_failures_|_fallbacks_`)
	for _, f := range metrics.Families {
		if !measuredByRuns.MatchString(f.Name) {
			ofStore = append(ofStore, f.Name)
		}
	}
	same("metric", 0, ofStore)
}

// fieldsOf returns the field names in the JSON encoding of v.
func fieldsOf(t *testing.T, v any) (names []string) {
	t.Helper()
	var fields map[string]any
	if err := json.Unmarshal(testutil.Must(json.Marshal(v)), &fields); err != nil {
		t.Fatal(err)
	}
	return slices.Collect(maps.Keys(fields))
}

var update = flag.Bool("update", false, "rewrite testdata and the tables of docs/options.md")

func TestHelpIsAsWritten(t *testing.T) {
	text := manual().General()
	for _, c := range manual().Commands {
		text += "\n=== " + c.Name + "\n" + manual().Command(c)
	}
	wantFile(t, "testdata/help.golden", text)
}

func TestHelpIsComplete(t *testing.T) {
	for line := range strings.Lines(manual().General()) {
		if len(line) > 81 {
			t.Errorf("%d columns: %s", len(line)-1, line)
		}
	}
	for _, c := range manual().Commands {
		if !regexp.MustCompile(`(?m)^    ` + c.Name + ` +` + regexp.QuoteMeta(c.Help) + `$`).MatchString(manual().General()) {
			t.Errorf("help lacks one line for %s", c.Name)
		}

		text := manual().Command(c)
		for _, own := range strings.Fields(c.Options) {
			general := strings.Index(text, "\n    --backend-timeout ")
			if general >= 0 && !strings.Contains(text[:general], "--"+own) {
				t.Errorf("the help of %s has general options before --%s", c.Name, own)
			}
		}

		for _, argv := range [][]string{{"help", c.Name}, {c.Name, "--help"}, {c.Name, "-h"}} {
			if got := invoke(t, mustNotOpen(t), nil, argv...); got.code != 0 || got.out != manual().Command(c) || got.err != "" {
				t.Errorf("%q: %+v", argv, got)
			}
		}
	}
	if got := invoke(t, mustNotOpen(t), nil, "--help", "--", "x"); got.code != codeUsage {
		t.Errorf("help of a COMMAND: %+v", got)
	}
}
