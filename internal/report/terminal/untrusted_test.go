package terminal

import "testing"

func TestSanitize(t *testing.T) {
	for text, want := range map[string]string{
		"a\tb\r\nü\n":           "a\tb\nü\n",
		"no newline":            "no newline\n",
		"\x1b]0;title\a\n10%\r": `\x1b]0;title\a` + "\n" + `10%\r` + "\n",
		"\xff\u009b2J":          `\xff\u009b2J` + "\n",
	} {
		if got := sanitize(text); got != want {
			t.Errorf("sanitize(%q) = %q, want %q", text, got, want)
		}
	}
}
