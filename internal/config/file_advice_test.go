package config

import (
	"strings"
	"testing"
)

func TestConfigFileMistakesGetTheirRemedy(t *testing.T) {
	for text, want := range map[string]string{
		"[backend.prod]\nurl = 'x'":                   "unknown table [backend.prod]; write [backends.prod] for a store",
		"backend = 'prod'\n[backend.prod]\nurl = 'x'": "define a store under [backends.NAME]",
		"[job.'shop/backup']\nttl = '1m'":             `[jobs."shop/backup"] for a job`,
		"[defaults]\nttl = '1m'":                      "put settings for all jobs above the first table",
		"[backends]\nurl = 'x'":                       "url is under [backends], which needs a name; write [backends.NAME]",
		"[jobs]\nttl = '1m'":                          "write [jobs.NAME]",
		"backends = ['a', 'b']":                       "did you mean backend?",
		"[jobs.shop/backup]":                          `like [jobs."shop/backup"]`,
		"[jobs.a.b.c]\nttl = '1m'":                    `must be quoted: [jobs."a.b.c"]`,
		"[jobs.a.b.hook]\nfailed = 'x'":               `must be quoted: [jobs."a.b"]`,
		"[jobs.db.timeout]\nttl = '1m'":               `must be quoted: [jobs."db.timeout"]`,
		"[backends.db.prod]\nurl = 'x'":               `must be quoted: [backends."db.prod"]`,
		"[hooks]\nfailed = 'x'":                       "did you mean hook?",
		"[jobs.k]\nexit-code = { skipped = 0 }":       "unknown option exit-code; write exit_code",
		"[backends.a]\nurl = 'x'\ntimeout = '5s'":     "set backend_timeout above the first [table] header",
		"[backends.a]\nurl = 'x'\ntoken = 'x'":        "the valid options are url and password_file",
		"password_file = 'x'":                         "in the store's [backends.NAME] table",
		"colour = 'red'":                              "see lockrun help run",
		"ttl: 5s":                                     "write name = value",
		"ttl = '5s\n":                                 "no closing quote",
		"[jobs.a]\n[jobs.a]":                          "keep only one definition",
		"quiet = yes":                                 "true or false",
		"quiet = 'true'":                              "true or false, without quotes",
		"catch_up = true":                             `with a unit, like "30s"`,
	} {
		if problems := parseConfig("f.toml", text).problems; len(problems) == 0 || !strings.Contains(problems[0].Text, want) {
			t.Errorf("%q: got %v, want %s", text, problems, want)
		}
	}
}

// A user may copy an option's name from the command line or the environment.
func TestConfigFileNamesTheSpellingOfEveryOption(t *testing.T) {
	for _, o := range Options {
		want := "did you mean " + o.key() + "?"
		if o.flagOnly || o.notInFile {
			want = "pass --" + o.Name + " on the command line"
		}

		for _, key := range []string{"--" + o.Name, o.variable(), strings.ToUpper(o.Name)} {
			if problems := parseConfig("f.toml", key+" = 'x'").problems; len(problems) != 1 || !strings.HasSuffix(problems[0].Text, want) {
				t.Errorf("%s: got %v, want %s", key, problems, want)
			}
		}
	}
}

func TestStoreErrorsSayWhatToWriteWhere(t *testing.T) {
	home := t.TempDir()
	conf := file(t, "c.toml", "[backends.a]\nurl = 'redis://h'\npassword_file = '~/db.pass'")

	for line, want := range map[string]string{
		"status -b prod":               "add that section to " + home + "/.config/lockrun/config.toml or " + SystemFile,
		"status -b a --config " + conf: "~ and variables are not expanded",
	} {
		if _, problems := resolved(t, line, "HOME="+home); len(problems) != 1 || !strings.HasSuffix(problems[0].Text, want) {
			t.Errorf("%s: got %v, want %s", line, problems, want)
		}
	}
}
