package secret

import (
	"slices"
	"strings"
)

// A secret parameter is misplaced if the wrong separator has made it part of a URL's host, path or
// another parameter, as in postgres://host/ops&password=SECRET.

// omitted stands for a misplaced secret.
const omitted = "..."

// IsParameter reports whether a URL parameter with this name holds a secret.
func IsParameter(name string) bool {
	name = strings.ToLower(name)
	endings := []string{"password", "pwd", "secret", "token", "sig", "signature"}

	return slices.ContainsFunc(endings, func(ending string) bool { return strings.HasSuffix(name, ending) })
}

// cut splits text after the first secret parameter's name and "=" that follow a separator or a
// blank. text may be percent-encoded.
func cut(text string) (before, secret string, found bool) {
	for i, r := range text {
		if r != '=' {
			continue
		}

		head := strings.TrimRight(text[:i], " \t")
		at := strings.LastIndexAny(head, "&;,? \t=/")
		name := head[at+1:]

		separated := (at >= 0 && head[at] != '=' && head[at] != '/') || strings.Contains(name, "%20")
		if separated && IsParameter(strings.TrimSuffix(name, "%20")) {
			return text[:i+1], text[i+1:], true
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

// Cover returns as many "x" as text has bytes.
func Cover(text string) string { return strings.Repeat("x", len(text)) }

// CoverParameters applies [Cover] to the value of each secret parameter in a URL, misplaced or not.
func CoverParameters(url string) string {
	before, rest, _ := cut(url)
	end := strings.IndexByte(rest, '&')
	if end < 0 {
		return before + Cover(rest)
	}
	return before + Cover(rest[:end]) + CoverParameters(rest[end:])
}
