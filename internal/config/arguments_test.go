package config

import (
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
