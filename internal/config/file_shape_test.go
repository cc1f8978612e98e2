package config

import (
	"runtime"
	"strings"
	"testing"
)

// parseCheaply parses text, and fails the test if that allocates more than 10 MB.
func parseCheaply(t *testing.T, text string) []Problem {
	t.Helper()
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	problems := parseConfig("f.toml", text).problems
	runtime.ReadMemStats(&after)

	if cost := after.TotalAlloc - before.TotalAlloc; cost > 10<<20 {
		t.Errorf("%.40q costs %d MB", text, cost>>20)
	}
	return problems
}

func TestCostlyConfigFilesAreRefused(t *testing.T) {
	// Deep enough to be measurably expensive, but not to exhaust memory if the limit is broken.
	deep := func(part string) string { return strings.Repeat(part, 2000) }
	long := strings.Repeat("a", 100_000)
	const nested, named = "f.toml:2: tables or lists are nested too deeply; ", "the file is too large to parse"

	for text, want := range map[string]string{
		"a = " + deep("{a="):                         nested,
		"a = " + deep("{b=1,a=") + "1" + deep("}"):   nested,
		"a = " + deep("[") + deep("]"):               nested,
		"a = " + deep("[[],"):                        nested,
		"a = " + deep("[{a="):                        nested,
		"a = " + deep(`["]", ']', """]"""", "\"]",`): nested,
		"a = " + deep(`['\', "\\", '''a'''', '',`):   nested,
		"a = " + deep("[ # ]\n"):                     "f.toml:18: tables or lists are nested",
		deep("a.") + "a = 1":                         nested,
		deep(`"a" . `) + "a = 1":                     nested,
		"a = {b = [1], " + deep("a.") + "a = 1}":     nested,
		"a = " + strings.Repeat("{a.a.a.a.a=", 5):    nested,
		"[" + deep("a.") + "a]":                      nested,
		"[[" + deep("a.") + "a]]":                    nested,

		"[" + long + "]\n" + lines(1000, "k%d = 1\n"):     named,
		long + " = {" + lines(1000, "k%d = 1,") + "}":     named,
		long + " = [" + strings.Repeat("{},", 1000) + "]": named,
	} {
		problems := parseCheaply(t, "ttl = '1m'\n"+text)
		if len(problems) != 1 || problems[0].Exit != exitConfig || !strings.Contains(problems[0].Text, want) {
			t.Errorf("%.40q: %.200v; want %s", text, problems, want)
		}
	}
}

func TestStringsAndCommentsDoNotCountAsNesting(t *testing.T) {
	noise := strings.Repeat("[{a.", 5000)
	for _, text := range []string{
		"# " + noise + "\n",
		`holder = "\"` + noise + `"`,
		"holder = '" + noise + "'",
		"hook.failed = \"\"\"\n\"\" " + noise + "\n\"\"\"",
		"hook.failed = '''\n[" + noise + "]\n" + lines(1000, "v%d=1\n") + "'''",
		"[jobs.'" + noise[:200] + "']\nhook = { failed = ['a', 'b'], lost = [] }",
		lines(100, "[jobs.k%d]\nhook.failed = ['a']\nexit_code = { skipped = 0 }\n"),
		"jobs = {" + lines(100, "k%d.hook.failed = ['a'],") + "}",
	} {
		if problems := parseCheaply(t, text); problems != nil {
			t.Errorf("%.40q: %.200v", text, problems)
		}
	}
}
