package config

import "strings"

// Limits that tooCostly enforces. The TOML parser recurses into nested values and stores the full
// dotted name of each key, so even a small file can make it allocate gigabytes.
const (
	maxDepth     = 16       // a job's list of hooks has depth 5
	maxNameBytes = 32 << 20 // total length of all full key names
)

// position is a location in the tree of a TOML document.
type position struct {
	depth   int
	name    int  // length of the full name, in bytes
	inArray bool // a comma is followed by a value, not a key
}

// shape tracks the nesting of a file's tables, dotted keys and arrays. It does not validate the
// syntax.
type shape struct {
	at      position
	table   position   // position of the last table header
	open    []position // position inside each unclosed bracket or brace
	inValue bool
	names   int // total length of the full names so far
}

// tooCostly checks whether text would be too expensive to parse. It returns the line at which a
// limit is exceeded and the reason, or 0 and "".
func tooCostly(text string) (line int, why string) {
	var s shape
	for rest := text; rest != ""; {
		n := tokenLength(rest)
		s.take(rest[:n])

		switch {
		case s.at.depth > maxDepth:
			why = "tables or lists are nested too deeply; write settings like ttl = \"45m\" at the top of the file or under [jobs.KEY]"
		case s.names > maxNameBytes:
			why = "the file is too large to parse, because it has many settings under very long [table] names; shorten the names"
		default:
			rest = rest[n:]
			continue
		}
		return 1 + strings.Count(text[:len(text)-len(rest)], "\n"), why
	}
	return 0, ""
}

func (s *shape) take(token string) {
	nested := len(s.open) > 0

	switch c := token[0]; {
	case c == '#', c == ' ', c == '\t':
	case c == '\n' && !nested:
		s.at, s.inValue = s.table, false
	case c == '[' && !s.inValue && !nested:
		s.at = position{depth: 1}
	case c == '[', c == '{':
		s.at.depth++
		s.at.inArray = c == '['
		s.open = append(s.open, s.at)
		s.beginElement()
	case c == ',' && nested:
		s.beginElement()
	case (c == ']' || c == '}') && nested:
		s.open = s.open[:len(s.open)-1]
		s.inValue = true
	case s.inValue:
	case c == ']':
		s.table = s.at
	case c == '=':
		s.names += s.at.name
		s.inValue = true
	case c == '.':
		s.names += s.at.name
		s.at.depth++
	default:
		s.at.name += len(token)
	}
}

func (s *shape) beginElement() {
	s.at = s.open[len(s.open)-1]
	s.inValue = s.at.inArray
	s.names += s.at.name
}

// tokenLength returns the length of the comment or string at the start of text, or else 1.
func tokenLength(text string) int {
	switch text[0] {
	case '#':
		comment, _, _ := strings.Cut(text, "\n")
		return len(comment)
	case '"', '\'':
		return stringLength(text)
	}
	return 1
}

// stringLength returns the length of the string at the start of text, including its quotes. An
// unterminated string extends to the end of text, because the parser fails there anyway.
func stringLength(text string) int {
	quote := text[:1]
	if triple := strings.Repeat(quote, 3); strings.HasPrefix(text, triple) {
		quote = triple
	}

	for i := len(quote); i < len(text); i++ {
		switch {
		case text[i] == '\\' && quote[0] == '"':
			i++
		case strings.HasPrefix(text[i:], quote): // a multi-line string's content may end in quotes
			return len(text) - len(strings.TrimLeft(text[i:], quote))
		}
	}
	return len(text)
}
