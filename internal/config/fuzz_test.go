package config

import (
	"slices"
	"strings"
	"testing"
)

func FuzzCommandLine(f *testing.F) {
	for _, line := range []string{
		"-k k --ttl=PT5M --heartbeat 1s -- a -- -b", "-k k -c a|b", "-v stop k --wait forever", "-k k migrate -up",
		"crontab -b redis://u:p@h --standby 1h -q -", "release -k k --token 1 --status 3", "pause --all", "--- -=",
	} {
		f.Add(line)
	}

	f.Fuzz(func(t *testing.T, line string) {
		if strings.Contains(line, "config") { // --config could read an arbitrary file
			return
		}

		argv := strings.Split(line, " ")
		c, problems := Read(AllCommands, argv, nil, testCodes)
		if len(problems) > 0 || c.Help || c.Subcommand != "run" {
			return
		}

		if c.Key == "" || len(c.Command) == 0 || c.Heartbeat+c.Grace >= c.TTL {
			t.Fatalf("%q gives %+v", argv, c)
		}
		if c.shellLine == "" && !slices.Equal(c.Command, argv[len(argv)-len(c.Command):]) {
			t.Errorf("%q runs %q", argv, c.Command)
		}
	})
}
