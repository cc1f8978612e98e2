package config

import (
	"maps"
	"slices"
	"strings"
	"testing"
)

func TestParseArgs(t *testing.T) {
	for _, c := range []struct {
		line       string // words separated by spaces; _ is an empty word
		subcommand string
		flags      string
		args       string
	}{
		{"--key k -- echo hi", "run", "--key=k", "echo hi"},
		{"--key k echo hi", "run", "--key=k", "echo hi"},
		{"run -k k -- echo hi", "run", "--key=k", "echo hi"},
		{"--key=k -q -- status --json", "run", "--key=k --quiet=true", "status --json"},
		{"--key k -- help", "run", "--key=k", "help"},
		{"--key k -- -- x", "run", "--key=k", "-- x"},
		// Nothing after the first word of COMMAND is parsed, a later -- included.
		{"--key k printf --key other --help -- -v", "run", "--key=k", "printf --key other --help -- -v"},
		{"run --key k ./run -- x", "run", "--key=k", "./run -- x"},
		{"-k k git log -- file", "run", "--key=k", "git log -- file"},
		{"-k k -v git log -- file", "run", "--key=k --verbose=true", "git log -- file"},
		{"-k k -v -- true -- x", "run", "--key=k --verbose=true", "true -- x"},
		{"-k k -v true", "run", "--key=k --verbose=true", "true"},
		{"-v -k k true a -- x", "run", "--key=k --verbose=true", "true a -- x"},
		{"-k -v true a -- x", "run", "--key=-v", "true a -- x"},
		{"--key -k -- x", "run", "--key=-k", "x"},
		{"--exit-code a=1,b=2 --exit-code=c=3 -k a,b -- x", "run", "--exit-code=a=1,b=2 --exit-code=c=3 --key=a,b", "x"},
		// Options of subcommands other than run may appear anywhere before --.
		{"unlock k --token 3", "unlock", "--token=3", "k"},
		{"status --json a b", "status", "--json=true", "a b"},
		{"status a --json=false b", "status", "--json=false", "a b"},
		{"status -- -rf --json", "status", "", "-rf --json"},
		{"history -n 5 k", "history", "--limit=5", "k"},
		{"status -", "status", "", "-"},
		{"pause k --for 1d --reason _", "pause", "--for=1d --reason=", "k"},
		// A subcommand may follow options if it cannot be the job's program.
		{"--config f status a --json", "status", "--config=f --json=true", "a"},
		{"-v status -- --", "status", "--verbose=true", "--"},
		{"--version", "version", "", ""},
		{"-h", "help", "", ""},
	} {
		argv := strings.Fields(c.line)
		for i := range argv {
			argv[i] = strings.ReplaceAll(argv[i], "_", "")
		}
		w, err := parseArgs(AllCommands, argv)
		if err != nil {
			t.Errorf("%s: %v", c.line, err)
			continue
		}
		if w.subcommand.Name != c.subcommand || formatOptions(w) != c.flags || !slices.Equal(w.args, strings.Fields(c.args)) {
			t.Errorf("%s: %s, options %q, arguments %q", c.line, w.subcommand.Name, w.options, w.args)
		}
	}
}

// formatOptions formats the options of a command line, sorted by name.
func formatOptions(w commandLine) string {
	var all []string
	for _, name := range slices.Sorted(maps.Keys(w.options)) {
		for _, v := range w.options[name] {
			all = append(all, "--"+name+"="+v)
		}
	}
	return strings.Join(all, " ")
}

func TestParseArgsErrors(t *testing.T) {
	for _, c := range []struct{ line, why string }{
		{"--nonsense --key k -- x", "unknown option --nonsense; see lockrun help run"},
		{"--colour=secret -- x", "unknown option --colour;"},
		{"---colour=secret -- x", "unknown option --colour;"},
		{"--=a:_-secret -- x", "unknown option --;"},
		{"-x -- x", "unknown option -x;"},
		{"status --ttl 5s", "unknown option --ttl; see lockrun help status"},
		{"--key -- x", "--key needs a value: --key KEY"},
		{"-k", "-k needs a value: -k KEY"},
		{"--key k status", `"status" is also a lockrun command; put -- before it if you meant your own program`},
		{"-k k migrate up", `"migrate" is also a lockrun command`},
		{"run -k k stop", `"stop" is also a lockrun command`},
		{"-k k sync -- x", `"sync" before -- would run as the command`},
		{"-k k -b redis://:my secret@h -- x", "the word before --"},
		{"-k k --verbose true -- x", `--verbose takes no value, so "true" would run as the command; remove the word, or write --verbose=true`},
		{"--rerun yes -k k -- x", `"yes" would run as the command; remove the word, or write --rerun=true`},
		{"run -k k -q false -- x", "write -q=false"},
		{"-k k -q true --command=x", "-q takes no value"},
		{"unlock k --token", "--token needs a value: --token N"},
	} {
		_, err := parseArgs(AllCommands, strings.Fields(c.line))
		if err == nil || !strings.Contains(err.Error(), c.why) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%s: %v", c.line, err)
		}
	}
}
