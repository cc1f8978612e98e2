package backends

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/lockrun/lockrun/internal/storekit/secret"
)

func TestCurrentPasswordFollowsTheFile(t *testing.T) {
	u := &URL{Password: "first", PasswordFile: filepath.Join(t.TempDir(), "pass")}
	if got := u.CurrentPassword(); got != "first" {
		t.Errorf("without the file: %q", got)
	}

	for text, want := range map[string]string{
		"\uFEFFsecond":       "second",
		"second\r\n\n \t\n ": "second",
		" with spaces \n":    " with spaces ",
		"\n":                 "first",
	} {
		if err := os.WriteFile(u.PasswordFile, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}

		if got := u.CurrentPassword(); got != want {
			t.Errorf("%q gives %q, want %q", text, got, want)
		}
	}
}

func TestRereadDoesNotOpenAPipe(t *testing.T) {
	path := filepath.Join(t.TempDir(), "pipe")
	if err := syscall.Mkfifo(path, 0o600); err != nil {
		t.Fatal(err)
	}

	if got := secret.Reread(path); got != nil { // opening it would block
		t.Errorf("read %q", got)
	}
}
