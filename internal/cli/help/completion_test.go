package help

import (
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/lockrun/lockrun/internal/testkit/testserver"
)

// bashWords splits line as readline does for completion: at spaces, and also at =, : and @, which
// become separate words.
func bashWords(line string) (words []string) {
	for _, w := range strings.Split(line, " ") {
		if w == "" {
			words = append(words, "")
		}
		words = append(words, regexp.MustCompile("[=:@]+|[^=:@]+").FindAllString(w, -1)...)
	}
	return words
}

// isolate gives a shell its own home directory, and shadows any installed lockrun with a stub that
// prints nothing.
func isolate(t *testing.T, cmd *exec.Cmd) {
	home := t.TempDir()
	if err := os.WriteFile(home+"/lockrun", []byte("#!/bin/sh\n"), 0o755); err != nil {
		t.Fatal(err)
	}

	cmd.Dir = t.TempDir()
	cmd.Env = []string{"HOME=" + home, "PATH=" + home + ":" + os.Getenv("PATH"), "LANG=C.UTF-8"}
}

// completions returns bash's completions for the last word of line.
func completions(t *testing.T, line string) []string {
	t.Helper()
	script := manual.Completion("bash") + `
COMP_LINE=$1
shift
COMP_WORDS=("$@")
COMP_CWORD=$(($# - 1))
_lockrun
printf '%s\n' "${COMPREPLY[@]}"
`
	cmd := exec.Command("bash", append([]string{"--norc", "-uc", script, "bash", line}, bashWords(line)...)...)
	isolate(t, cmd)
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%q: %v\n%s", line, err, out)
	}
	return strings.Fields(string(out))
}

func TestBashCompletion(t *testing.T) {
	testserver.Need(t, "bash")
	for _, c := range []struct {
		line      string
		has, lack []string
	}{
		{"lockrun st", []string{"status"}, []string{"history"}},
		{"lockrun --t", []string{"--ttl", "--timeout"}, []string{"--token", "--key"}},
		{"lockrun unlock --", []string{"--token", "--force"}, []string{"--ttl"}},
		{"lockrun unlock k --to", []string{"--token"}, nil},
		{"lockrun --key st", nil, []string{"status"}},
		{"lockrun --key k --on-lost ", []string{"kill", "continue"}, []string{"leave"}},
		{"lockrun --exit-code sk", []string{"skipped="}, []string{"done="}},
		{"lockrun completion ", []string{"bash", "zsh", "fish"}, nil},
		{"lockrun help unl", []string{"unlock"}, nil},
		{"lockrun --key k -- ech", []string{"echo"}, nil},
		{"lockrun --key k ech", []string{"echo"}, nil},
		{"lockrun run --key k ech", []string{"echo"}, nil},
		{"lockrun --key k -- echo --t", nil, []string{"--ttl"}},
		{"lockrun --wait fo", []string{"forever"}, nil},
		{"lockrun --key=k --t", []string{"--ttl", "--timeout"}, []string{"--token"}},
		{"lockrun --key=k -- ech", []string{"echo"}, nil},
		{"lockrun -b redis://u@h:6379 --key k --t", []string{"--ttl"}, nil},
		{"lockrun --backend=sqlite:///x ech", []string{"echo"}, nil},
		{"lockrun --on-lost=k", []string{"kill"}, []string{"continue"}},
		{"lockrun --key k --exit-code=sk", []string{"skipped="}, nil},
		{"lockrun --key a:b st", []string{"status"}, nil},
	} {
		got := completions(t, c.line)
		for _, w := range c.has {
			if !slices.Contains(got, w) {
				t.Errorf("%q offers %q, without %s", c.line, got, w)
			}
		}
		for _, w := range c.lack {
			if slices.Contains(got, w) {
				t.Errorf("%q offers %s", c.line, w)
			}
		}
	}
}

func TestCompletionScriptsAreWellFormed(t *testing.T) {
	for shell, text := range map[string]string{"bash": manual.Completion("bash"), "zsh": manual.Completion("zsh"), "fish": manual.Completion("fish")} {
		for _, o := range everyFlag() {
			if !strings.Contains(text, o.Name) {
				t.Errorf("the %s script lacks --%s", shell, o.Name)
			}
			if short := map[string]string{"bash": "|-%s", "zsh": "-%s[", "fish": " -s %s "}[shell]; o.Short != "" && (shell != "bash" || o.Arg != "") && !strings.Contains(text, fmt.Sprintf(short, o.Short)) {
				t.Errorf("the %s script lacks -%s", shell, o.Short)
			}
		}
		testserver.Need(t, shell)
		cmd := exec.Command(shell, "-n")
		cmd.Stdin = strings.NewReader(text)
		isolate(t, cmd)
		if out, err := cmd.CombinedOutput(); err != nil || len(out) > 0 {
			t.Errorf("%s -n: %v\n%s", shell, err, out)
		}
	}
}

func TestFishCompletion(t *testing.T) {
	testserver.Need(t, "fish")
	for line, want := range map[string]string{
		"lockrun unl": "unlock", "lockrun --ti": "--timeout", "lockrun unlock k --to": "--token", "lockrun --on-lost ": "continue",
		"lockrun completion z": "zsh", "lockrun --key k -- ech": "echo", "lockrun --key k -- ls --nosuchopt": "",
	} {
		cmd := exec.Command("fish", "--no-config", "-c", manual.Completion("fish")+"\ncomplete -C '"+line+"'")
		isolate(t, cmd)
		out, err := cmd.CombinedOutput()
		if found := slices.Contains(strings.Fields(string(out)), want); err != nil || want != "" && !found || strings.Contains(string(out), "fish:") {
			t.Errorf("%q: %v\n%s", line, err, out)
		}
	}
}
