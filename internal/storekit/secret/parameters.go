package secret

import (
	"slices"
	"strings"
)

// A secret parameter is misplaced if the wrong separator has made it part of a URL's host, path or
// another parameter, as in postgres://host/ops&password=SECRET.

// omitted stands for a misplaced secret.
const omitted = "..."

// MisplacedError wraps the refusal of a URL because of a misplaced secret.
type MisplacedError struct{ Err error }

func (e MisplacedError) Error() string { return e.Err.Error() }
func (e MisplacedError) Unwrap() error { return e.Err }

// IsParameter reports whether a URL parameter with this name holds a secret.
func IsParameter(name string) bool {
	name = strings.ToLower(name)
	endings := []string{"password", "pwd", "secret", "token", "sig", "signature"}

	return slices.ContainsFunc(endings, func(ending string) bool { return strings.HasSuffix(name, ending) })
}

// cut splits text after the first separator that is followed by a secret parameter's name and "=".
func cut(text string) (before, secret string, found bool) {
	nameAt := -1
	for i, r := range text {
		switch {
		case strings.ContainsRune("&;,?", r):
			nameAt = i + 1
		case r == '=' && nameAt >= 0 && IsParameter(text[nameAt:i]):
			return text[:i+1], text[i+1:], true
		case strings.ContainsRune("=/ ", r):
			nameAt = -1
		}
	}
	return text, "", false
}

// IsMisplacedIn reports whether a part of a URL contains a misplaced secret.
func IsMisplacedIn(part string) bool {
	_, _, found := cut(part)
	return found
}

// Mask omits a misplaced secret from a part of a URL, together with all that follows it.
func Mask(part string) string {
	if before, _, found := cut(part); found {
		return before + omitted
	}
	return part
}

// MaskInMessage omits the misplaced secrets from a message about the named store. A secret can
// contain blanks, so it extends to the end of its quotation, clause or line.
func MaskInMessage(store, message string) string {
	before, rest, found := cut(message)
	if !found || strings.HasPrefix(store, "sqlite:") { // a file's path is no secret
		return message
	}

	for i := range rest {
		endsQuote := rest[i] == '"' && !strings.HasSuffix(rest[:i], `\`)
		endsClause := rest[i] == '\n' || strings.HasPrefix(rest[i:], ": ") || strings.HasPrefix(rest[i:], "; ")
		if rest[:i] == omitted || endsQuote || endsClause {
			return before + omitted + MaskInMessage(store, rest[i:])
		}
	}
	return before + omitted
}
