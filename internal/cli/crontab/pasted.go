package crontab

import (
	"fmt"
	"slices"
	"strings"
	"unicode"

	"github.com/xrash/smetrics"
)

// Web pages, chats and input methods put characters into a mark that look like plain ones. The mark would then be prose,
// and its job would lose its options in silence.

// colons look like the plain one.
const colons = "\uff1a\ufe55\u2236\ua789\u02d0"

// asTyped returns a text with plain characters in place of those that look like them, as far as a mark has them.
func asTyped(text string) string { return strings.Map(plainFor, text) }

// plainFor returns the character that r looks like, or -1 if it cannot be seen.
func plainFor(r rune) rune {
	switch {
	case r <= unicode.MaxASCII:
		return r
	case unicode.Is(unicode.Cf, r):
		return -1
	case unicode.IsSpace(r):
		return ' '
	case r >= '\uff01' && r <= '\uff5e': // the full-width forms
		return r - '\uff01' + '!'
	case strings.ContainsRune(colons, r):
		return ':'
	case unicode.Is(unicode.Pd, r), r == '\u2212':
		return '-'
	case unicode.In(r, unicode.Pi, unicode.Pf):
		return '"'
	}
	return r
}

// foreignLetters are Cyrillic and Greek.
var foreignLetters = strings.NewReplacer("\u043e", "o", "\u03bf", "o", "\u0441", "c", "\u043a", "k", "\u03ba", "k")

var labelledComment = pattern(`^#[#\s]*(\S{6,8}):`)

// isMisspeltMark reports whether a comment begins like "# lockrun:", but for one letter or two that are swapped.
func isMisspeltMark(comment string) bool {
	const word = "lockrun"

	m := labelledComment().FindStringSubmatch(asTyped(comment))
	if m == nil {
		return false
	}

	// The distance counts bytes, so each other letter has to become one.
	label := strings.Map(func(r rune) rune { return min(r, unicode.MaxASCII) }, foreignLetters.Replace(strings.ToLower(m[1])))
	for i := range len(word) - 1 {
		if label == word[:i]+word[i+1:i+2]+word[i:i+1]+word[i+2:] {
			return true
		}
	}
	return smetrics.WagnerFischer(label, word, 1, 1, 1) <= 1
}

// pastedIn names the first character that only looks like a plain one, or returns "".
func pastedIn(text string) string {
	for _, r := range text {
		switch plain := plainFor(r); plain {
		case r:
		case -1:
			return fmt.Sprintf("the invisible character %U", r)
		case ' ':
			return fmt.Sprintf("the non-ASCII space %U", r)
		default:
			return fmt.Sprintf("the character %c (%[1]U)", r)
		}
	}
	return ""
}

// blamePasted adds to the error about a mark its likely cause, which one cannot see in an editor.
func blamePasted(comment string, err error) error {
	if pasted := pastedIn(comment); pasted != "" {
		return fmt.Errorf("the comment contains %s, so retype it; %w", pasted, err)
	}
	return err
}

var specialSpaceBeforeMark = pattern(`(?i)[^\x00-\x7f]#\s*lockrun:`)

// pastedIntoMark finds such a character where it is no error: in a name, or in front of a mark at the end of a job.
func pastedIntoMark(p *plan, _ *others) string {
	if pasted := pastedIn(specialSpaceBeforeMark().FindString(p.command)); pasted != "" {
		return fmt.Sprintf(`the "# lockrun:" comment follows %s, so it is treated as part of the command; replace that character with an ASCII space`, pasted)
	}

	for _, key := range slices.Concat([]string{p.key()}, p.flags["with"], p.flags["with-slot"]) {
		if pasted := pastedIn(key); pasted != "" {
			return fmt.Sprintf("the key %+q contains %s, so it differs from the ASCII key that it resembles; retype the key", key, pasted)
		}
	}
	return ""
}
