package crontab

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/xrash/smetrics"
)

// Web pages, chat programs and input methods can insert Unicode characters that look like ASCII. A
// directive that contains one would be treated as an ordinary comment, and its job would silently
// lose its options.

// colons are lookalikes of the ASCII colon.
const colons = "\uff1a\ufe55\u2236\ua789\u02d0"

// foldLookalikes replaces lookalikes of the characters used in directives with their ASCII forms,
// and removes invisible characters.
func foldLookalikes(text string) string { return strings.Map(asciiFor, text) }

// asciiFor returns the ASCII character that r resembles, -1 if r is invisible, or else r.
func asciiFor(r rune) rune {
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

// homoglyphs replaces the Cyrillic and Greek letters that resemble letters of "lockrun".
var homoglyphs = strings.NewReplacer("\u043e", "o", "\u03bf", "o", "\u0441", "c", "\u043a", "k", "\u03ba", "k")

var labelledComment = pattern(`^#[#\s]*(\S{6,8}):`)

// isMisspeltDirective reports whether comment starts with "# lockrun:", allowing for one wrong,
// missing or extra letter, or one transposition.
func isMisspeltDirective(comment string) bool {
	const word = "lockrun"

	m := labelledComment().FindStringSubmatch(foldLookalikes(comment))
	if m == nil {
		return false
	}

	// The edit distance counts bytes, so map each non-ASCII character to a single byte.
	label := strings.Map(func(r rune) rune { return min(r, unicode.MaxASCII) }, homoglyphs.Replace(strings.ToLower(m[1])))
	for i := range len(word) - 1 {
		if label == word[:i]+word[i+1:i+2]+word[i:i+1]+word[i+2:] {
			return true
		}
	}
	return smetrics.WagnerFischer(label, word, 1, 1, 1) <= 1
}

// describeLookalike describes the first lookalike or invisible character in text, or returns "".
func describeLookalike(text string) string {
	for _, r := range text {
		switch plain := asciiFor(r); plain {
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

// describeUnusual describes the first character of text that is not visible ASCII or a space, or
// returns "".
func describeUnusual(text string) string {
	at := strings.IndexFunc(text, func(r rune) bool { return r < ' ' || r > '~' })
	if at < 0 {
		return ""
	}

	switch r, size := utf8.DecodeRuneInString(text[at:]); {
	case r == utf8.RuneError && size == 1:
		return fmt.Sprintf("the non-ASCII byte 0x%X", text[at])
	case unicode.IsGraphic(r):
		return cmp.Or(describeLookalike(string(r)), fmt.Sprintf("the character %c (%[1]U)", r))
	default:
		return fmt.Sprintf("the invisible character %U", r)
	}
}

// addLookalikeHint extends err if comment contains a lookalike character, which is the likely cause
// and cannot be seen in an editor.
func addLookalikeHint(comment string, err error) error {
	if pasted := describeLookalike(comment); pasted != "" {
		return fmt.Errorf("the comment contains %s, so retype it; %w", pasted, err)
	}
	return err
}

var specialSpaceBeforeDirective = pattern(`(?i)[^\x00-\x7f]#\s*lockrun:`)

// checkLookalikes warns about lookalike characters that cause no parse error: those in a key, or
// before a trailing directive.
func checkLookalikes(p *plan, _ *jobIndex) string {
	if pasted := describeLookalike(specialSpaceBeforeDirective().FindString(p.command)); pasted != "" {
		return fmt.Sprintf(`the "# lockrun:" comment follows %s, so it is treated as part of the command; replace that character with an ASCII space`, pasted)
	}

	for _, key := range slices.Concat([]string{p.key()}, p.flags["with"], p.flags["with-slot"]) {
		if pasted := describeLookalike(key); pasted != "" {
			return fmt.Sprintf("the key %+q contains %s, so it differs from the ASCII key that it resembles; retype the key", key, pasted)
		}
	}
	return ""
}
