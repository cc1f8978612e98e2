package config

import "strings"

// The TOML parser recurses into nested values, and keeps the full name of each key. So a small file can cost it gigabytes.
const (
	maxDepth     = 16       // a job's list of hooks is 5 deep
	maxNameBytes = 32 << 20 // the full names of all keys together
)

// position is a place in the tree of a TOML file.
type position struct {
	depth   int
	name    int  // bytes of the full name
	inArray bool // so a value follows a comma, and not a key
}

// shape follows the tables, dotted keys and arrays of a file. It leaves the syntax to the parser.
type shape struct {
	at      position
	table   position   // of the last header
	open    []position // inside each open bracket and brace
	inValue bool
	names   int // bytes of all full names so far
}

// tooCostly says why text must not get to the parser and from which line on, or returns "".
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

// stringLength includes the quotes. A string that lacks its end takes all the text, since the parser stops there.
func stringLength(text string) int {
	quote := text[:1]
	if triple := strings.Repeat(quote, 3); strings.HasPrefix(text, triple) {
		quote = triple
	}

	for i := len(quote); i < len(text); i++ {
		switch {
		case text[i] == '\\' && quote[0] == '"':
			i++
		case strings.HasPrefix(text[i:], quote): // a string of several lines may end with quotes of its own
			return len(text) - len(strings.TrimLeft(text[i:], quote))
		}
	}
	return len(text)
}
