package shellscript

import (
	"cmp"
	"strings"

	"mvdan.cc/sh/v3/syntax"
)

// Unknown is the placeholder for a part of a word that is known only at run time.
const Unknown = "$..."

// MaxValues limits the total bytes of variable values that are expanded in one line, because the
// result may be parsed again as the argument of sh -c.
const MaxValues = 4 << 10

// Expander converts parsed words to text, and substitutes the values of known variables. Use one
// Expander per line, because it limits the total size of those values.
type Expander struct {
	Variable func(name string) string // returns "" for an unknown variable; may be nil
	spent    int                      // bytes expanded so far, at most MaxValues
}

// Words expands args into fields, so that "$LOCKRUN --key k" is understood.
func (e *Expander) Words(args []*syntax.Word) (words []string) {
	for _, arg := range args {
		text := e.Text(arg.Parts)

		if _, unquoted := arg.Parts[0].(*syntax.ParamExp); unquoted {
			words = append(words, strings.Fields(text)...)
		} else {
			words = append(words, text)
		}
	}
	return words
}

var shellEscapes = strings.NewReplacer(`\\`, `\`, `\`, ``)

// Text expands the parts of one word, without splitting the result into fields.
func (e *Expander) Text(parts []syntax.WordPart) (text string) {
	for _, part := range parts {
		switch p := part.(type) {
		case *syntax.Lit:
			text += shellEscapes.Replace(p.Value)
		case *syntax.SglQuoted:
			text += p.Value
		case *syntax.DblQuoted:
			text += e.Text(p.Parts)
		case *syntax.ParamExp:
			text += e.value(p.Param.Value)
		default:
			text += Unknown
		}
	}
	return text
}

// value returns the variable's value, with Unknown in place of an unknown value or of the part that
// exceeds MaxValues.
func (e *Expander) value(name string) string {
	value := e.lookup(name)
	if left := MaxValues - e.spent; len(value) > left {
		e.spent = MaxValues
		return value[:left] + Unknown
	}

	e.spent += len(value)
	return cmp.Or(value, Unknown)
}

func (e *Expander) lookup(name string) string {
	if e.Variable == nil {
		return ""
	}
	return e.Variable(name)
}
