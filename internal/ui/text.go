package ui

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/lockrun/lockrun/internal/ui/duration"
)

// Quoted quotes user input, and shortens it if it is long.
func Quoted(s string) string {
	if start := fmt.Sprintf("%.60s", s); start != s { // the precision counts runes, so no character is split
		s = start + "..."
	}
	return strconv.Quote(s)
}

// ShellWord returns s as one word for sh, zsh and fish, quoted if necessary.
//
// Backslashes are placed outside the quotes, because fish would let a quoted backslash escape the
// closing quote.
func ShellWord(s string) string {
	const plain = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-+=.,:/@"
	if s != "" && s[0] != '=' && strings.Trim(s, plain) == "" { // zsh expands =word
		return s
	}
	return "'" + strings.NewReplacer(`'`, `'\''`, `\`, `'\\'`).Replace(s) + "'"
}

// Duration formats d with at most two units: 44m12s, 1d3h, 250ms.
func Duration(d time.Duration) string { return duration.Text(d) }

// Cause strips the path from an *os.PathError, for a message that already includes the path.
func Cause(err error) error {
	var p *os.PathError
	if errors.As(err, &p) {
		return p.Err
	}
	return err
}

// OneLine escapes unprintable characters, so that untrusted text can neither start a new line nor
// control a terminal.
func OneLine(s string) string {
	if clean(s) {
		return s
	}
	var b strings.Builder
	for i := 0; i < len(s); {
		r, n := utf8.DecodeRuneInString(s[i:])
		switch {
		case r == utf8.RuneError && n == 1:
			fmt.Fprintf(&b, `\x%02x`, s[i])
		case strconv.IsPrint(r):
			b.WriteString(s[i : i+n])
		default:
			q := strconv.QuoteRune(r)
			b.WriteString(q[1 : len(q)-1])
		}
		i += n
	}
	return b.String()
}

// JSON encodes v as one line that is safe to print. Unlike encoding/json, it also escapes DEL,
// U+009B (which acts like ESC [) and the characters that change the direction of text.
func JSON(v any) ([]byte, error) {
	b, err := json.Marshal(v)
	if err != nil || clean(string(b)) {
		return b, err
	}
	out := make([]byte, 0, len(b)+16)
	for _, r := range string(b) {
		if r == 0x7f || r > 0x7f && unicode.In(r, unicode.Cc, unicode.Cf) {
			for _, u := range utf16.AppendRune(nil, r) {
				out = fmt.Appendf(out, `\u%04x`, u)
			}
			continue
		}
		out = utf8.AppendRune(out, r)
	}
	return out, nil
}

func clean(s string) bool {
	for i := 0; i < len(s); i++ {
		if s[i] < ' ' || s[i] > '~' {
			return false
		}
	}
	return true
}
