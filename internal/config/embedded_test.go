package config

import (
	"os"
	"strings"
	"testing"
)

func TestSignsOfASharedStore(t *testing.T) {
	const prod = "[backends.prod]\nurl = 'redis://h'\n"
	conf := func(text string) string { return "LOCKRUN_CONFIG=" + file(t, "c.toml", text) }
	dangling := func(link string) string {
		path := file(t, link, "")
		if os.Remove(path) != nil || os.Symlink("gone", path) != nil {
			t.Fatal("cannot make a link")
		}
		return "XDG_CONFIG_HOME=" + strings.TrimSuffix(path, link)
	}

	for _, c := range []struct{ flags, env, want string }{
		{},
		{env: "LOCKRUN_BACKEND=", want: "LOCKRUN_BACKEND is set but empty"},
		{env: "LOCKRUN_BACKEND=", flags: "-b redis://h"},

		{env: conf(prod), want: "; select the configured store with -b prod"},
		{env: conf(prod + "[jobs.other]\nbackend = 'prod'"), want: "defines [backends.prod]"},
		{env: conf(prod), flags: "-b prod"},
		{env: conf(prod), flags: "--record prod"},
		{env: conf(prod + "[jobs.k]\nbackend = ''")},

		{env: dangling("lockrun/config.toml"), want: "config.toml is a dangling symbolic link"},
		{env: dangling("lockrun"), want: "lockrun is a dangling symbolic link"},
		{env: "XDG_CONFIG_HOME=" + t.TempDir()},

		{env: "LOCKRUN_OWNER=x LOCKRUN_STORE=redis://h", want: "the outer lockrun uses redis://h"},
		{env: "LOCKRUN_OWNER=x LOCKRUN_STORE=sqlite:/srv/shared.db", want: "the outer lockrun uses"},
		{env: "LOCKRUN_OWNER=x LOCKRUN_STORE=sqlite:/var/lib/lockrun/lockrun.db"},
	} {
		env := append(strings.Fields(c.env), "HOME="+t.TempDir())

		for _, line := range []string{"--key k FLAGS -- x", "acquire -k k --ttl 1h FLAGS", "pause k FLAGS", "done k --run-id 1 FLAGS"} {
			_, got := resolved(t, strings.Replace(line, "FLAGS", c.flags, 1), env...)
			if len(got) != min(len(c.want), 1) {
				t.Errorf("%s %s: got %q, want %q", c.env, line, got, c.want)
			}
			for _, p := range got {
				if p.Exit != exitConfig || !strings.Contains(p.Text, c.want) || !strings.Contains(p.Text, "-b sqlite:///") {
					t.Errorf("%s %s: got %q, want %q", c.env, line, p, c.want)
				}
			}
		}

		for _, line := range []string{"status k ", "renew -k k --token 1 ", "release -k k --token 1 "} {
			got := good(t, line+c.flags, env...).SeriousWarnings
			if len(got) != min(len(c.want), 1) || !strings.Contains(strings.Join(got, ""), c.want) {
				t.Errorf("%s %s: got %q, want %q", c.env, line, got, c.want)
			}
		}
	}
}

func TestAnEmptySystemFileIsASignUntilTheDefaultStoreExists(t *testing.T) {
	oldFile, oldDatabase := SystemFile, defaultDatabase
	defer func() { SystemFile, defaultDatabase = oldFile, oldDatabase }()

	empty, missing := file(t, "empty.toml", ""), t.TempDir()+"/missing"
	link := t.TempDir() + "/link.toml"
	if err := os.Symlink(os.DevNull, link); err != nil {
		t.Fatal(err)
	}

	for name, c := range map[string]struct {
		system, database, flags string
		refused                 bool
	}{
		"a failed deployment":    {system: empty, database: missing, refused: true},
		"a store in use":         {system: empty, database: empty},
		"a selected store":       {system: empty, database: missing, flags: "-b redis://h"},
		"a local store by name":  {system: empty, database: missing, flags: "--config " + file(t, "c.toml", "backend = ''")},
		"a comment":              {system: file(t, "comment.toml", "# nothing\n"), database: missing},
		"a link to /dev/null":    {system: link, database: missing},
		"--config /dev/null":     {system: missing, database: missing, flags: "--config " + os.DevNull},
		"an empty personal file": {system: missing, database: missing, flags: "--config " + empty},
	} {
		SystemFile, defaultDatabase = c.system, func(func(string) string, int) string { return c.database }

		_, got := resolved(t, "--key k "+c.flags+" -- x", "HOME="+t.TempDir())
		if refused := len(got) == 1 && got[0].Exit == exitConfig && strings.Contains(got[0].Text, "is empty"); refused != c.refused || len(got) > 0 && !refused {
			t.Errorf("%s: got %q", name, got)
		}
	}
}
