package config

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestCommandLinesOfTheFirstRelease(t *testing.T) {
	const fallback = " -b redis://a --on-unavailable fallback --fallback redis://b"
	for _, line := range []string{
		"-version", "-help", "-k k --heartbeat 1ms -- x", "metrics --listen :9469",
		"-k k --metrics-file m --pushgateway http://h -- x", "doctor --metrics-file m --pushgateway http://h",
		"status -w --interval 2s" + fallback, "history -f --interval 2s" + fallback, "unlock k --force" + fallback,
	} {
		good(t, line)
	}

	for _, subcommand := range []string{
		"status", "history", "unlock k --force", "acquire --ttl 1m -k k", "renew -k k --token 1", "release -k k --token 1",
		"init", "pause k", "resume k", "metrics",
	} {
		if good(t, subcommand+" --record redis://r").Record == nil {
			t.Errorf("%s ignores --record", subcommand)
		}
	}
}

func TestFilesOfTheFirstRelease(t *testing.T) {
	for _, text := range []string{
		"[hook]\n# failed = 'x'",
		"exit_code = {}",
		"hook.failed = 'x'\n[jobs.k.hook]\nfailed = []",
		"[jobs.other]\nmetrics_file = 'm'\npushgateway = 'http://h'",
		strings.Repeat("#", 1<<20),
	} {
		if c := good(t, "-k k -- x", "LOCKRUN_CONFIG="+file(t, "c.toml", text)); len(c.Hooks) > 0 {
			t.Errorf("%.60q has the hooks %q", text, c.Hooks)
		}
	}
}

func TestPushgatewayIsKeptFromTheJob(t *testing.T) {
	if env := ChildEnv([]string{"LOCKRUN_PUSHGATEWAY=http://u:secret@h"}, nil); len(env) > 0 {
		t.Errorf("the job gets %q", env)
	}
}

func TestASubcommandThatMayBeAJobIsRefused(t *testing.T) {
	program := file(t, "migrate", "")
	if err := os.Chmod(program, 0o755); err != nil {
		t.Fatal(err)
	}
	path := "PATH=" + filepath.Dir(program)

	for _, line := range []string{"migrate", "--ttl 5m migrate -path db up"} {
		if _, problems := resolved(t, line, "LOCKRUN_KEY=k", path); len(problems) != 1 || !strings.Contains(problems[0].Text, "put -- before it") {
			t.Errorf("%s: got %q", line, problems)
		}
	}
	good(t, "-- migrate up", "LOCKRUN_KEY=k", path)

	for _, env := range [][]string{{path}, {"LOCKRUN_KEY=k"}, {path, "LOCKRUN_KEY=k", "LOCKRUN_OWNER=x"}} {
		if c := good(t, "migrate", env...); c.Subcommand != "migrate" {
			t.Errorf("%q: got %s", env, c.Subcommand)
		}
	}
}

func TestSettingsForRunsDoNotChangeOtherCommands(t *testing.T) {
	env := []string{
		"LOCKRUN_WAIT=forever", "LOCKRUN_RUN_ID=r", "LOCKRUN_PREFIX=p", "LOCKRUN_ALL=1", "LOCKRUN_STATUS=x",
		"LOCKRUN_ON_UNAVAILABLE=fallback",
	}
	for _, line := range []string{"pause k", "resume --all", "stop k", "forget k", "status k", "release -k k --token 1"} {
		if c := good(t, line, env...); c.Wait == WaitForever || c.RunID != "" || c.Prefix != "" || c.Fallback != nil {
			t.Errorf("%s: got %+v", line, c)
		}
	}

	conf := file(t, "c.toml", "record = 'audit'\n[backends.audit]\nurl = 'redis://h'\npassword_file = 'unreadable'")
	if c := good(t, "status --config "+conf); c.Record != nil || len(c.SeriousWarnings) != 1 {
		t.Errorf("without the record store's password: got %+v", c)
	}
}
