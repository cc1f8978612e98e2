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
