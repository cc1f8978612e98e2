package config

import (
	"fmt"
	"slices"
	"strings"
)

// explainSyntax rewords a message of the TOML parser so that it gives a remedy. It replaces
// messages that quote the value, since that may be an unquoted password.
func explainSyntax(why string) string {
	for _, shows := range []string{"expected value", "nvalid integer", "nvalid float", "nvalid datetime", "out of range", "number"} {
		if strings.Contains(why, shows) {
			return "invalid value; put strings in quotes, and write a switch as true or false"
		}
	}

	switch {
	case strings.Contains(why, "item to end with a newline"):
		return `unexpected text after the value; write one setting per line, with strings in quotes like ttl = "45m"`
	case strings.Contains(why, "invalid UTF-8"):
		return "the file is not in UTF-8; save it as UTF-8"
	case strings.Contains(why, "invalid escape"):
		return "invalid escape sequence in a double-quoted string; double the backslash, or use single quotes"
	case strings.Contains(why, "to end table name"):
		return `invalid table header; end it with ], and quote a name that has a slash or other punctuation, like [jobs."shop/backup"]`
	case strings.Contains(why, "expected '.' or '='"):
		return `the line is not a TOML setting; write name = value, like ttl = "45m", or start a comment with #`
	case strings.Contains(why, "cannot contain newlines"):
		return "the string has no closing quote; add one"
	case strings.Contains(why, "Key 'backend' was already created"):
		return "backend is a setting, not a table; define a store under [backends.NAME]"
	case strings.Contains(why, "already been defined"):
		return why + "; keep only one definition"
	}
	return why
}

// explainKey describes the problem with a key that cannot be set in the top-level table or a job's
// table.
func explainKey(key string) string {
	spelled := strings.ReplaceAll(strings.ToLower(strings.TrimLeft(key, "-")), "-", "_")
	spelled = strings.TrimPrefix(spelled, "lockrun_")

	var keys []string
	for _, o := range Options {
		switch inFile := !o.flagOnly && !o.notInFile; {
		case inFile:
			keys = append(keys, "--"+o.key())
		case o.key() == spelled:
			return fmt.Sprintf("%s cannot be set in a config file; pass %s on the command line", key, o.Flag())
		}
	}

	advice := "for the list of options, see lockrun help run (in a config file, use _ instead of -)"
	switch near := closestName("--"+spelled, keys); {
	case key == "key":
		return "key cannot be set in a job's table, whose name is the key; remove the line"
	case lists("password password_file", spelled):
		advice = "set password_file in the store's [backends.NAME] table"
	case slices.Contains(keys, "--"+spelled):
		advice = "did you mean " + spelled + "?"
	case near != "":
		advice = "did you mean " + near[len("--"):] + "?"
	}
	return "unknown option " + key + "; " + advice
}

// explainTable describes the problem with a table where lockrun expects a setting. prefix is "" at
// the top level, and otherwise the enclosing table's name and a dot.
func explainTable(prefix, key string, table map[string]any) string {
	near := closestName(key, []string{"hook", "exit_code"})
	kind, name, nested := strings.Cut(prefix+key+subtables(table), ".")

	switch {
	case near != "" && prefix == "":
		return fmt.Sprintf("unknown option %s; did you mean %s?", key, near)
	case near != "" && kind == "jobs":
		return fmt.Sprintf("unknown option %s; write %s, or [jobs.%q] if that is the job's name", key, near, name)
	case prefix != "": // TOML parses [jobs.a.b] as table b inside [jobs.a]
		return fmt.Sprintf("a %s name that contains a dot must be quoted: [%s.%q]", strings.TrimSuffix(kind, "s"), kind, name)
	case !nested:
		name = "NAME"
	case strings.ContainsAny(name, "./: "):
		name = fmt.Sprintf("%q", name)
	}
	return fmt.Sprintf("unknown table [%s]; write [backends.%s] for a store or [jobs.%[2]s] for a job, "+
		"and put settings for all jobs above the first table", key+subtables(table), name)
}

// subtables returns the rest of the header that defined table, such as ".b.c" for table a of
// [a.b.c].
func subtables(table map[string]any) string {
	for name, value := range table {
		if inner, ok := value.(map[string]any); ok && len(table) == 1 && !lists("hook exit_code", name) {
			return "." + name + subtables(inner)
		}
	}
	return ""
}
