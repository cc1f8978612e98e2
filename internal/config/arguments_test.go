package config

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

func TestMaskArgument(t *testing.T) {
	isStore := func(scheme string) bool { return scheme != "https" }

	// Each WORD must be covered, and nothing else.
	for _, arg := range []string{
		"redis://:WORD@host", "rediss+cluster://user:WORD@a,b/0?prefix=p", "redis://WORD@host", "redis://WORD:@host",
		"nats://WORD@host/b", "postgres://app@db/jobs", "jdbc:postgresql://db/jobs?user=app&password=WORD&table=t",
		"postgres://app:WORD@db/jobs?sslpassword=WORD", "azblob://c/p?account=a&sig=WORD", "etcd://host/ops&password=WORD",
		"--backend=redis://:WORD@host", "--record=mysql://app:WORD@db/jobs", "-bredis://:WORD@host", "-qbazblob://c?sig=WORD",
		"sqlite:///a,token=b/db", "https://user:password@host/?token=1", "echo redis://:password@host", "://", "=://", "-b://", "",
	} {
		if got, want := MaskArgument(arg, isStore), strings.ReplaceAll(arg, "WORD", "xxxx"); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestMaskReportURLs(t *testing.T) {
	// Each WORD must be covered, and nothing else.
	for _, line := range []string{
		"--ping https://WORD --trace=http://WORD -pushgateway http://WORD -b redis://host",
		"--key a -- lockrun --key b --ping https://WORD -- curl https://host",
		"--about --ping --backend=redis://host", "--key ping redis://host", "--ping=none https://host", "--pings https://host", "--ping",
	} {
		args := strings.Fields("lockrun " + line)
		MaskReportURLs(args)
		if got, want := strings.Join(args[1:], " "), strings.ReplaceAll(line, "WORD", "xxxx"); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestBlankCommand(t *testing.T) {
	// Each word in capitals must become blank, and nothing else.
	for _, line := range []string{
		"--key k -- JOB --ABOUT -C", "run --key about -v JOB ARG", "--key c --about TEXT ./JOB ARG", "--key=k -about=A=B -c LINE",
		"--key k --command=LINE --holder -c --about TEXT", "--about ONE --about TWO --key k -c=LINE --",
	} {
		args := strings.Fields(line)
		want := slices.Clone(args)
		for i, arg := range want {
			flag, _, joined := strings.Cut(arg, "=")
			if arg != strings.ToLower(arg) && joined {
				want[i] = fmt.Sprintf("%-*s", len(arg), flag+"=")
			} else if arg != strings.ToLower(arg) {
				want[i] = strings.Repeat(" ", len(arg))
			}
		}

		got := good(t, line).BlankCommand(args)
		if !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
		if _, problems := Read(AllCommands, got, nil, testCodes); len(problems) > 0 {
			t.Errorf("%q: %v", got, problems)
		}
	}
}
