package shellline

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/lockrun/lockrun/internal/proc/supervise"
	"github.com/lockrun/lockrun/internal/testkit/testserver"
)

// home changes to a temporary directory containing test programs, and returns an environment whose
// PATH does not include that directory.
func home(t *testing.T) []string {
	dir := t.TempDir()
	t.Chdir(dir)

	for name, mode := range map[string]os.FileMode{"job": 0o755, "my job": 0o755, "text": 0o644} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte("#!/bin/sh\ntouch ran\n"), mode); err != nil {
			t.Fatal(err)
		}
	}
	return []string{"HOME=" + dir, "PATH=/usr/bin:/bin", "WORDS=./job -v"}
}

func codeOf(err error) int {
	if failure, ok := errors.AsType[*supervise.StartError](err); ok {
		return failure.Code
	}
	return 0
}

func TestCheck(t *testing.T) {
	env := home(t)

	for code, lines := range map[int][]string{
		127: {
			"nosuch", "/no/such -v", "nosuch >>log 2>&1 # nightly", "A=1 nosuch", "exec nosuch", "~/nosuch", `"$HOME"/nosuch;`,
			"'no such'", "nosuch $(touch ran)", "PATH=/opt job", "nosuch <<E\ntext\nE",
		},
		126: {"./text"},
		0: {
			"./job", "~/job", "$HOME/job", `./my\ job`, "$WORDS", "$UNSET ./job", "./j*b", "PATH=$HOME job", "A=1",
			"cd /", "exit 3", ":", "umask 077", "wait", "exec >log", "exec -a name ./job", "if nosuch; then :; fi",
			"nosuch; ./job", "nosuch || ./job", "./job | nosuch", "nosuch\n./job", "! nosuch", "nosuch &", "(nosuch)",
			"$(touch ran)", "PATH=$(touch ran) job", "./job-$LOCKRUN_SLOT", "nosuch 'unclosed", "",
		},
	} {
		for _, line := range lines {
			if err := Check("/bin/sh", line, env); codeOf(err) != code {
				t.Errorf("%q: %v, want the code %d", line, err, code)
			}
		}
	}

	if _, err := os.Stat("ran"); err == nil {
		t.Error("Check executed part of a line")
	}
	if err := Check("/usr/bin/fish", "nosuch", env); err != nil {
		t.Errorf("with a shell of another kind: %v", err)
	}
}

func TestShellBuiltinsAndStartupFileAreHonoured(t *testing.T) {
	bash, err := exec.LookPath("bash")
	if err != nil {
		testserver.Missing(t, "bash is missing here")
	}

	env := append(home(t), "BASH_ENV=./startup")
	if err := os.WriteFile("startup", []byte("echo hello; nightly() { :; }; PATH=$HOME:$PATH\n"), 0o644); err != nil {
		t.Fatal(err)
	}

	for line, code := range map[string]int{"shopt -s extglob": 0, "nightly": 0, "job": 0, "nosuch": 127} {
		if err := Check(bash, line, env); codeOf(err) != code {
			t.Errorf("%q: %v, want the code %d", line, err, code)
		}
	}
}

func TestStartupFileChangesDirectory(t *testing.T) {
	bash, err := exec.LookPath("bash")
	if err != nil {
		testserver.Missing(t, "bash is missing here")
	}

	env := append(home(t), "BASH_ENV=./startup")
	t.Chdir(t.TempDir())
	if err := os.WriteFile("startup", []byte("cd; trap 'echo bye' EXIT\n"), 0o644); err != nil {
		t.Fatal(err)
	}

	for line, code := range map[string]int{"./job": 0, "./text": 126, "./nosuch": 127} {
		if err := Check(bash, line, env); codeOf(err) != code {
			t.Errorf("%q: %v, want the code %d", line, err, code)
		}
	}
}
