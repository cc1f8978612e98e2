package crontab

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/lockrun/lockrun/internal/client/holder"
	"github.com/lockrun/lockrun/internal/config"
)

// directive holds the combined contents of a job's "# lockrun:" comments.
type directive struct {
	line     int // line of the last comment; 0 if there is none
	skip, ok bool
	flags    config.Flags

	optionsAfterSkip, twoKeys bool
}

// skipsAndLocks reports whether the job is marked "skip" but also has lock options.
func (d directive) skipsAndLocks() bool { return d.skip && (d.flags != nil || d.optionsAfterSkip) }

var (
	directiveForm      = pattern(`(?i)^#\s*lockrun:\s*(?:(skip|ok)\b)?\s*(.*)$`)
	directiveLookalike = pattern(`(?i)^#[#\s]*lock[-_ ]?run(?:\s*:|[-=;,.\s]+(?:(?:skip|ok)\b|defaults?\s+-)|\s+(-.*))`)
	directiveStart     = pattern(`(?i)[ \t]*#(?:[#\s]*lock[-_ ]?run|[^#:]{6,12}[:` + colons + `])`)
	flagStart          = pattern(`^--?[a-zA-Z]`)
)

const directiveUsage = `write "# lockrun: skip", "# lockrun: ok", options like "# lockrun: --key NAME", ` +
	`or "# lockrun: defaults OPTIONS" on a line of its own`

var errTooLong = errors.New(`the "# lockrun:" comment is too long for a crontab line; move its options to the config file`)

// isDirective reports whether comment is a directive, or looks like a malformed one. It is false
// for prose and for a commented-out lockrun call.
func isDirective(comment string) bool {
	m := directiveLookalike().FindStringSubmatch(foldLookalikes(comment))
	if m == nil || m[1] == "" {
		return m != nil || isMisspeltDirective(comment)
	}

	flags, err := flagsIn(m[1])
	return err == nil && flags["command"] == nil && flags["help"] == nil
}

// read merges comment, which must satisfy isDirective, into the directive. Its errors omit option
// values, which may be secret.
func (d *directive) read(line int, comment string) error {
	d.line = line
	if len(comment) > maxCommand {
		return errTooLong
	}

	_, size := utf8.DecodeRuneInString(comment) // the #, which may be a multibyte lookalike
	first, next := cutDirective(comment[size:])
	if err := d.readOne(comment[:size] + first); err != nil || next == "" {
		return err
	}
	return d.read(line, strings.TrimLeft(next, blanks))
}

func (d *directive) readOne(comment string) error {
	form := directiveForm().FindStringSubmatch(comment)
	if form == nil {
		return errors.New(`malformed "# lockrun:" comment; ` + directiveUsage)
	}
	word, rest := strings.ToLower(form[1]), form[2]

	d.skip = d.skip || word == "skip"
	d.ok = d.ok || word == "ok"

	switch hasFlags := flagStart().MatchString(rest); {
	case word == "skip", word == "ok" && !hasFlags: // the rest may be a free-text reason
		d.optionsAfterSkip = d.optionsAfterSkip || hasFlags
		return nil
	case !hasFlags:
		return errors.New(`unrecognised "# lockrun:" comment; ` + directiveUsage)
	}

	flags, err := optionsIn(rest)
	if err != nil {
		return err
	}

	keys := slices.Concat(d.flags["key"], flags["key"])
	d.twoKeys = d.twoKeys || len(slices.Compact(keys)) > 1

	d.flags, err = mergeOverEarlier(flags, d.flags)
	return err
}

// mergeOverEarlier returns earlier overridden by flags. On error, it returns flags alone.
func mergeOverEarlier(flags, earlier config.Flags) (config.Flags, error) {
	all := flags.Over(earlier)
	if len(all["with"])+len(all["with-slot"]) > holder.MaxKeys {
		return flags, fmt.Errorf(`the "# lockrun:" comments specify more than %d additional keys in total; `+
			`reduce the number of keys by letting one key cover several resources`, holder.MaxKeys)
	}
	return all, nil
}

// optionsIn parses and validates the options of a directive.
func optionsIn(text string) (config.Flags, error) {
	flags, err := flagsIn(text)
	if err != nil {
		return nil, fmt.Errorf(`cannot parse the "# lockrun:" comment: %s`, withoutSecrets(err.Error()))
	}

	for _, name := range []string{"command", "schedule", "run-id", "rerun", "help"} {
		if flags[name] != nil {
			return nil, fmt.Errorf(`a "# lockrun:" comment cannot contain --%s, `+
				`because the crontab line defines the command and schedule; remove the option`, name)
		}
	}
	if len(flags.Last("prefix")) > MaxPrefix {
		return nil, fmt.Errorf("--prefix is too long; use at most %d bytes", MaxPrefix)
	}
	return flags, nil
}

func flagsIn(text string) (config.Flags, error) {
	words, ok := literalWords(text)
	if !ok {
		return nil, errors.New("the options contain an unclosed quote, a variable or other shell syntax; put such values in single quotes")
	}
	return config.ParseFlags(words)
}

// cutDirective splits a trailing directive, with the blanks before it, from a job's text.
func cutDirective(text string) (rest, tail string) {
	starts := directiveStart().FindAllStringIndex(text, 10)
	if starts == nil {
		return text, ""
	}

	// commentAt returns -1 if the line cannot be parsed, as may happen with another shell's syntax.
	// Anything that looks like a directive then counts as one.
	comment := commentAt(text)
	for _, start := range starts {
		tail = text[start[0]:]
		bare := strings.TrimLeft(tail, blanks)

		if len(text)-len(bare) >= comment && isDirective(bare) {
			return text[:start[0]], tail
		}
	}
	return text, ""
}
