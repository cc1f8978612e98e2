package crontab

import (
	"regexp"
	"slices"
	"strings"
	"sync"

	"mvdan.cc/sh/v3/syntax"
)

// pattern compiles expr on first use, so that it does not slow down the start of every job.
func pattern(expr string) func() *regexp.Regexp {
	return sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(expr) })
}

// among reports whether word is in the whitespace-separated list.
func among(list, word string) bool {
	for entry := range strings.FieldsSeq(list) {
		if entry == word {
			return true
		}
	}
	return false
}

func anyAmong(list string, words []string) bool {
	return slices.ContainsFunc(words, func(word string) bool { return among(list, word) })
}

// parseInPlace parses a shell line so that node positions are byte offsets into line, whatever its
// encoding. It returns nil if line is invalid or too long to parse safely.
func parseInPlace(line string) *syntax.File {
	if len(line) > maxCommand {
		return nil
	}

	ascii := []byte(line)
	for i, b := range ascii {
		if b >= 0x80 {
			ascii[i] = 'x'
		}
	}

	file, err := syntax.NewParser(syntax.KeepComments(true)).Parse(strings.NewReader(string(ascii)), "")
	if err != nil {
		return nil
	}
	return file
}

// commentAt returns the offset of a shell line's trailing comment, len(line) if there is none, or
// -1 if line cannot be parsed.
func commentAt(line string) int {
	file := parseInPlace(line)
	if file == nil {
		return -1
	}

	at := len(line)
	syntax.Walk(file, func(node syntax.Node) bool {
		if c, ok := node.(*syntax.Comment); ok && int(c.End().Offset()) == len(line) {
			at = int(c.Pos().Offset())
		}
		return true
	})
	return at
}

// cutComment splits a trailing comment, with the blanks before it, from command. It does so only if
// the comment starts at the same place whether or not cron removes escapes.
func cutComment(command string) (code, comment string) {
	at := commentAt(command)
	if at <= 0 || at == len(command) || commentAt(unescape(command)) != len(unescape(command[:at])) {
		return command, ""
	}

	code = strings.TrimRight(command[:at], blanks)
	if len(code) == at || strings.HasSuffix(code, `\`) {
		return command, ""
	}
	return code, command[len(code):]
}

// literalWords splits text into words as a shell would. ok is false if a quote is unclosed, or if
// the shell would expand or run anything.
func literalWords(text string) (words []string, ok bool) {
	var word strings.Builder
	var quote byte
	started := false

	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case c == quote:
			quote = 0
		case quote == '\'':
			word.WriteByte(c)
		case c == '\\' && i+1 < len(text) && (quote == 0 || strings.IndexByte("\"\\$`", text[i+1]) >= 0):
			i++
			word.WriteByte(text[i])
		case c == '$', c == '`':
			return nil, false
		case quote != 0:
			word.WriteByte(c)
		case c == '\'', c == '"':
			quote = c
		case c == '#' && !started:
			return words, true
		case strings.IndexByte(";&|<>()", c) >= 0, c == '~' && !started:
			return nil, false
		case strings.IndexByte(blanks, c) < 0:
			word.WriteByte(c)
		default:
			if started {
				words = append(words, word.String())
			}
			word.Reset()
			started = false
			continue
		}
		started = true
	}

	if started {
		words = append(words, word.String())
	}
	return words, quote == 0
}
