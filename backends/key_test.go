package backends

import (
	"errors"
	"strings"
	"testing"
	"unicode/utf8"
)

func TestKeysRefused(t *testing.T) {
	seen := map[string]string{}
	for _, key := range []string{"", strings.Repeat("k", 256), "a\x00b", "a\xffb"} {
		err := CheckKey(key)
		var usage *UsageError
		if !errors.As(err, &usage) {
			t.Errorf("CheckKey(%.20q) = %v, want *UsageError", key, err)
			continue
		}
		if other, dup := seen[usage.Why]; dup {
			t.Errorf("%.20q and %.20q are rejected with the same message %q", key, other, usage.Why)
		}
		seen[usage.Why] = key
	}
}

func TestNamesShownInListingsStayOnOneLine(t *testing.T) {
	for _, check := range []func(string) error{CheckHolder, CheckRunID, CheckReason} {
		if err := check("nightly 2026-11-30T01:00 ü"); err != nil {
			t.Error(err)
		}
		if err := check(""); err != nil {
			t.Error(err)
		}
		for _, s := range []string{"a\nb", "a\x1b[2Jb", "a\u2028b", "a\xff", strings.Repeat("x", 2000), "a\u009bb"} {
			if check(s) == nil {
				t.Errorf("%.20q is allowed", s)
			}
		}
	}
}

func TestOwnersAreDistinct(t *testing.T) {
	seen := map[string]bool{}
	for range 1000 {
		o := NewOwner()
		if len(o) != 32 || strings.Trim(o, "0123456789abcdef") != "" || seen[o] {
			t.Fatalf("owner %q, seen before: %v", o, seen[o])
		}
		seen[o] = true
	}
}

func FuzzCheckKey(f *testing.F) {
	for _, s := range []string{"", "a", "a\x00", "\xff", strings.Repeat("é", 128),
		"a/b", "/a", "..", "__x__", "a b", "a%2Fb", "ключ", "-rf", "a\nb", "job ", strings.Repeat("k", 255)} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, key string) {
		allowed := len(key) >= 1 && len(key) <= 255 && utf8.ValidString(key) && !strings.Contains(key, "\x00")
		err := CheckKey(key)
		if (err == nil) != allowed {
			t.Fatalf("CheckKey(%q) = %v, allowed by the rule: %v", key, err, allowed)
		}
		if err != nil && strings.ContainsAny(err.Error(), "\n\x00") {
			t.Fatalf("error %q contains a newline or NUL", err)
		}
	})
}
