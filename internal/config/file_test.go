package config

import (
	"fmt"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"
)

func TestConfigFileProblemsNameFileAndLine(t *testing.T) {
	text := `ttl = "45m"
ttk = "45m"
wait = ["5s"]
exit_code = ["skipped=0"]
key.sub = 1
jobs.flat = 1
[jobs."a/b"]
ttl = "1s"
tttl = "1s"
key = "k"
[jobs.x.y]
z = 1
[backends.one]
uri = "secret"
[backends.two]
url = ""
password_file = 7
[other]
a = 1
`
	problems := parseConfig("f.toml", text).problems
	wanted := []string{
		"f.toml:2: unknown option ttk; did you mean ttl?",
		"f.toml:3: wait must be a string in quotes",
		"f.toml:4: exit_code must be a table like { skipped = 0 }",
		"f.toml:5: unknown table [key]",
		"f.toml:6: jobs.flat is not a table; write [jobs.flat]",
		"f.toml:9: unknown option tttl; did you mean ttl?",
		"f.toml:10: key cannot be set in a job's table",
		`f.toml:11: a job name that contains a dot must be quoted: [jobs."x.y"]`,
		"f.toml:14: unknown option uri in [backends.one]; the valid options are url and password_file",
		"f.toml:13: [backends.one] has no url",
		"f.toml:16: url must be a non-empty string",
		"f.toml:17: password_file must be a non-empty string",
		"f.toml:18: unknown table [other]",
	}
	for _, want := range wanted {
		if !slices.ContainsFunc(problems, func(p Problem) bool { return p.Exit == exitConfig && strings.HasPrefix(p.Text, want) }) {
			t.Errorf("missing: %s", want)
		}
	}
	if all := fmt.Sprint(problems); len(problems) != len(wanted) || strings.Contains(all, "secret") {
		t.Errorf("want %d problems that show no value, got %s", len(wanted), all)
	}
}

func TestConfigFileSyntax(t *testing.T) {
	for text, want := range map[string]string{
		"a = \n":                        "f.toml:1: ",
		"ttl = '1s'\nttl = '2s'":        "f.toml:2: Key 'ttl' has already been defined",
		"ttl = '1s'\n\n[jobs\n":         "f.toml:4: ",
		"[[jobs]]\nttl = '1s'":          "f.toml:1: jobs is not a table; write [jobs.NAME]",
		"x = '\x00'":                    "f.toml:1: ",
		"ttl = '1s'\n[backends]\na=1":   "f.toml:3: backends.a is not a table; write [backends.a]",
		"ttl = soon":                    "f.toml:1: invalid value; put strings in quotes",
		"slots = '2'":                   "f.toml:1: slots must be a whole number",
		"quiet = 1":                     "f.toml:1: quiet must be true or false",
		"hook = 1":                      "f.toml:1: hook must be a table like { failed =",
		"token = 1":                     "f.toml:1: token cannot be set in a config file",
		"backend = []":                  "f.toml:1: backend must be a string in quotes, or a list",
		"backend = [1]":                 "f.toml:1: backend must be a string in quotes, or a list",
		"record = ['a']":                "f.toml:1: record must be a string in quotes",
		"ttl = 300":                     `f.toml:1: ttl must be a string in quotes with a unit, like "300s"`,
		"ttl = 45m":                     "f.toml:1: unexpected text after the value",
		"\xff\xfet\x00":                 "f.toml:1: files cannot contain NULL bytes; probably using UTF-16",
		"\ufeff[jobs.k]\nttk = 1":       "f.toml:2: unknown option ttk",
		"ttl =\u00a0'1s'":               "f.toml:1: the line has a no-break space",
		"jobs = 3":                      "f.toml:1: jobs is not a table",
		"ttl = '1s'\nexit_code.a = 'b'": "f.toml:2: exit_code must be a table like { skipped = 0 }",
	} {
		problems := parseConfig("f.toml", text).problems
		if len(problems) != 1 || !strings.HasPrefix(problems[0].Text, want) || strings.Contains(problems[0].Text, "\n") || strings.HasSuffix(problems[0].Text, ".") {
			t.Errorf("%q: %v; want %s", text, problems, want)
		}
	}
}

// The parser's own message would show an unquoted password.
func TestConfigFileSyntaxHidesValues(t *testing.T) {
	for _, secret := range []string{"xylophone", "0815", "12__34", "0.5.6", "1979-99-99", "99999999999999999999", "1e5x", "+0x12", "-hunter"} {
		problems := parseConfig("f.toml", "[backends.a]\nurl = 'redis://h'\npassword = "+secret).problems
		if len(problems) == 0 || strings.Contains(problems[0].Text, secret[1:3]) {
			t.Errorf("%s: %v", secret, problems)
		}
	}
}

func TestConfigFileIsBounded(t *testing.T) {
	problems := readConfig(file(t, "big.toml", strings.Repeat("#", 1<<20+1)), true).problems
	if len(problems) != 1 || !strings.Contains(problems[0].Text, "larger than 1 MiB") {
		t.Errorf("%v", problems)
	}
	for _, path := range []string{"/nonexistent/c.toml", file(t, "plain", "") + "/c.toml"} {
		if f := readConfig(path, false); len(f.top) != 0 || f.problems != nil {
			t.Errorf("a missing default file: %+v", f)
		}
	}
	if got := readHint(syscall.EACCES); got != "; make the file readable by this user" { // tested directly, because root can read any file
		t.Error(got)
	}
}

func FuzzConfigFile(f *testing.F) {
	f.Add("ttl = '45m'\n[jobs.k]\nexit_code = { skipped = 0 }\n[backends.p]\nurl = 'sqlite:///x'\npassword_file = 'y'")
	f.Add("[[jobs]]\n[jobs.a.b]\n\"\" = 1\na.b.c = [ {x = 1}, 2 ]")
	f.Fuzz(func(t *testing.T, text string) {
		for _, p := range parseConfig("f.toml", text).problems {
			if !strings.HasPrefix(p.Text, "f.toml:") || p.Exit != exitConfig {
				t.Errorf("%s %q", p.Exit, p.Text)
			}
		}
	})
}

// The test measures allocations instead of time, because they do not depend on the machine's load.
func TestConfigFileCostIsLinear(t *testing.T) {
	for what, line := range map[string]string{"settings": `ttl = "45m"`, "unknown options": `ttk = "45m"`} {
		cost := func(n int) uint64 {
			text := lines(n, "[jobs.job%d]\n"+line+"\n")
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			c := parseConfig("f.toml", text)
			runtime.ReadMemStats(&after)
			if len(c.jobs) != n {
				t.Fatalf("%d %s: %d jobs and %d problems", n, what, len(c.jobs), len(c.problems))
			}
			return after.TotalAlloc - before.TotalAlloc
		}
		if few, many := cost(200), cost(3200); many > 32*few {
			t.Errorf("%s: allocated %d bytes for 200 jobs and %d for 3200, want linear growth", what, few, many)
		}
	}
}

func lines(n int, format string) string {
	var text strings.Builder
	for i := range n {
		fmt.Fprintf(&text, format, i)
	}
	return text.String()
}

func TestBlockedPasswordFileTimesOut(t *testing.T) {
	conf := file(t, "c.toml", "[backends.a]\nurl = 'redis://h'\npassword_file = 'c.toml.pipe'")
	if err := syscall.Mkfifo(conf+".pipe", 0o600); err != nil {
		t.Fatal(err)
	}

	_, problems := resolved(t, "status -b a --backend-timeout 1s --config "+conf)
	if len(problems) != 1 || problems[0].Exit != exitConfig || !strings.Contains(problems[0].Text, "timed out after 1s") {
		t.Errorf("got %v", problems)
	}
}
