package ui

import (
	"encoding/json"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"
	"unicode"
)

func TestShortDuration(t *testing.T) {
	for d, want := range map[time.Duration]string{
		0: "0s", 250 * time.Millisecond: "250ms", 1500 * time.Millisecond: "1.5s", 59994 * time.Millisecond: "59.99s",
		44*time.Minute + 12*time.Second: "44m12s", time.Hour: "1h", 90 * time.Minute: "1h30m", 27 * time.Hour: "1d3h",
		-5 * time.Second: "-5s", 48 * time.Hour: "2d", 59*time.Minute + 59*time.Second + 700*time.Millisecond: "1h", 59996 * time.Millisecond: "1m", 999600 * time.Microsecond: "1s",
	} {
		if got := Duration(d); got != want {
			t.Errorf("%v: %s, want %s", d, got, want)
		}
	}
}

// JSON escapes terminal control characters too, without changing the decoded text.
func TestPlainJSON(t *testing.T) {
	for _, text := range []string{"plain", "\x1b[2J\r\n\t\x00\x7f", "\u0085\u009b31m", "a\u202eb\u200b\ufeff", "\U000e0041", "jöb \u00a0 ключ 😀"} {
		b, err := JSON(map[string]string{"text": text})
		if err != nil {
			t.Fatal(err)
		}
		for _, r := range string(b) {
			if r < ' ' || r == 0x7f || unicode.In(r, unicode.Cc, unicode.Cf) {
				t.Errorf("%q has %U", b, r)
			}
		}
		var back map[string]string
		if err := json.Unmarshal(b, &back); err != nil || back["text"] != text {
			t.Errorf("%q became %q, %v", text, back["text"], err)
		}
	}
}

// Suggested commands contain keys, which anyone with write access to the store can choose.
func TestShellWordIsLiteralInEveryShell(t *testing.T) {
	words := []string{`\';touch ran;#`, `a\`, `\\`, `it's`, `''`, `$(id) (id) {a,b} *`, "`id` !! ~ %self", "=ls", "a\nb", ""}

	line := `printf '<%s>'`
	for _, word := range words {
		line += " " + ShellWord(word)
	}

	for _, shell := range []string{"bash", "dash", "zsh", "fish"} {
		t.Run(shell, func(t *testing.T) {
			if _, err := exec.LookPath(shell); err != nil && os.Getenv("CI") == "" {
				t.Skip(err)
			}

			cmd := exec.Command(shell, "-c", line)
			cmd.Dir = t.TempDir()
			cmd.Env = []string{"HOME=" + cmd.Dir, "PATH=" + os.Getenv("PATH")}

			if got, err := cmd.Output(); string(got) != "<"+strings.Join(words, "><")+">" {
				t.Errorf("%s gives %q, %v", line, got, err)
			}
		})
	}
}
