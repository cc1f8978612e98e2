package config

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/BurntSushi/toml"

	"github.com/lockrun/lockrun/internal/storekit/secret"
	"github.com/lockrun/lockrun/internal/sys/home"
	"github.com/lockrun/lockrun/internal/ui"
)

type configFile struct {
	path     string
	lines    map[string]int          // line number of each name
	top      layer                   // top-level settings, for all jobs
	jobs     map[string]layer        // by key
	backends map[string]namedBackend // by NAME
	problems []Problem
}

func (f *configFile) broken() bool { return len(f.problems) > 0 }

// namedBackend is a [backends.NAME] table.
type namedBackend struct {
	url          string
	passwordFile string
	from         string // file and line
}

// SystemFile is the path of the host-wide config file.
var SystemFile = "/etc/lockrun/config.toml"

// userFile returns the path of the user's own config file, or "". If HOME or XDG_CONFIG_HOME
// selects an existing config file in another user's home directory, it ignores that file with a
// warning.
func (s *resolver) userFile() string {
	own, named := configIn(home.Own(s.getenv, os.Geteuid())), configIn(s.getenv)
	if named == own || named == s.rawValue("config") {
		return own
	}

	if _, err := os.Stat(named); err == nil {
		s.ignoredFile = named
		s.warnSerious("%s is ignored because it is in another user's home directory; pass the file with --config, or correct HOME and XDG_CONFIG_HOME", named)
	}
	return own
}

// UserFile returns the path of the user's config file that this process would read with env, or "".
func UserFile(env []string) string {
	return configIn(home.Own(func(name string) string { return Variable(env, name) }, os.Geteuid()))
}

func configIn(getenv func(string) string) string {
	dir := getenv("XDG_CONFIG_HOME")
	if !filepath.IsAbs(dir) {
		dir = filepath.Join(getenv("HOME"), ".config")
	}

	if !filepath.IsAbs(dir) {
		return ""
	}
	return filepath.Join(dir, "lockrun", "config.toml")
}

// readConfig reads a config file. A missing file is an error only if the user named it explicitly.
// The reported problems never include values, which may be secrets.
func readConfig(path string, named bool) *configFile {
	text, err := readBounded(path)
	switch {
	case err == nil:
		return parseConfig(path, text)
	case !named && (errors.Is(err, os.ErrNotExist) || errors.Is(err, syscall.ENOTDIR)):
		return &configFile{path: path}
	}
	return &configFile{problems: []Problem{{exitConfig, fmt.Sprintf("cannot read the config file %s: %v%s", path, ui.Cause(err), readHint(err))}}}
}

// maxFileSize limits the size of config files and password files.
const maxFileSize = 1 << 20

// readBounded reads a file, and fails if it exceeds maxFileSize, in case path is huge or endless.
func readBounded(path string) (string, error) {
	data, err := secret.ReadAtMost(path, maxFileSize)
	return string(data), err
}

// readHint returns the remedy for a read error, or "".
func readHint(err error) string {
	switch {
	case errors.Is(err, os.ErrNotExist), errors.Is(err, syscall.ENOTDIR):
		return "; correct the path"
	case errors.Is(err, os.ErrPermission):
		return "; make the file readable by this user"
	case errors.Is(err, secret.ErrTooLarge):
		return "; check the path"
	case os.IsTimeout(err):
		return "; check whether the file is on a stalled mount or is a pipe with no writer, or raise --backend-timeout"
	}
	return ""
}

// parseConfig parses the text of a config file, and collects all errors in the result's problems.
func parseConfig(path, text string) *configFile {
	text = strings.TrimPrefix(text, "\ufeff")
	f := &configFile{path: path, jobs: map[string]layer{}, backends: map[string]namedBackend{}}
	if line, why := tooCostly(text); why != "" {
		f.problems = []Problem{{exitConfig, fmt.Sprintf("%s:%d: %s", path, line, why)}}
		return f
	}

	var top map[string]any
	if _, err := toml.Decode(text, &top); err != nil {
		line, why := 1, err.Error()
		if syntax := (toml.ParseError{}); errors.As(err, &syntax) {
			line, why = syntax.Position.Line, explainSyntax(strings.TrimSuffix(syntax.Message, "."))
		}
		if hasPastedCharacters(text, line) {
			why = "the line has a no-break space or curly quotes; replace them with ASCII spaces and quotes"
		}
		f.problems = []Problem{{exitConfig, fmt.Sprintf("%s:%d: %s", path, line, why)}}
		return f
	}

	f.lines = linesOf(text)
	f.tables(top, "jobs", func(name string, job map[string]any) { f.jobs[name] = f.read("jobs."+name+".", job) })
	f.tables(top, "backends", f.readBackend)
	f.top = f.read("", top)
	return f
}

// hasPastedCharacters reports whether the line contains a no-break space or curly quotes, which
// text copied from a web page or word processor often does.
func hasPastedCharacters(text string, line int) bool {
	lines := strings.Split(text, "\n")
	return line > 0 && line <= len(lines) && strings.ContainsAny(lines[line-1], "\u00a0“”‘’")
}

// tables calls read for each [kind.NAME] table, and removes them from top.
func (f *configFile) tables(top map[string]any, kind string, read func(string, map[string]any)) {
	all, ok := top[kind].(map[string]any)
	if kind == "backends" && listOf(top[kind]) != nil {
		f.reject(kind, "unknown option backends; did you mean backend?")
	} else if top[kind] != nil && !ok {
		f.reject(kind, "%s is not a table; write [%s.NAME]", kind, kind)
	}
	delete(top, kind)
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if table, ok := all[name].(map[string]any); ok {
			read(name, table)
		} else if optionByKey(name) != nil || lists("url password_file", name) {
			f.reject(kind+"."+name, "%s is under [%s], which needs a name; write [%[2]s.NAME]", name, kind)
		} else {
			f.reject(kind+"."+name, "%s.%s is not a table; write [%s.%s]", kind, name, kind, name)
		}
	}
}

// read returns the options in the top-level table or a job's table.
func (f *configFile) read(prefix string, table map[string]any) layer {
	found := layer{}
	for _, key := range slices.Sorted(maps.Keys(table)) {
		o := optionByKey(key)
		inner, isTable := table[key].(map[string]any)
		switch {
		case isTable && !lists("hook exit_code with_slot", key): // with_slot = { db = 3 } is a wrong type
			f.reject(prefix+key, "%s", explainTable(prefix, key, inner))
			continue
		case o == nil, o.notInFile, prefix != "" && key == "key":
			f.reject(prefix+key, "%s", explainKey(key))
			continue
		}
		values, want := o.texts(table[key])
		if values == nil {
			f.reject(prefix+key, "%s must be %s", key, want)
		} else if len(values) > 0 {
			found[o.Name] = setting{values: values, from: f.at(prefix + key), level: fromFile}
		}
	}
	return found
}

func (f *configFile) readBackend(name string, table map[string]any) {
	where := "backends." + name
	b := namedBackend{from: f.at(where + ".url")}
	for _, key := range slices.Sorted(maps.Keys(table)) {
		text, _ := table[key].(string)
		inner, isTable := table[key].(map[string]any)
		switch o := optionByKey(key); {
		case isTable && o == nil:
			f.reject(where+"."+key, "%s", explainTable(where+".", key, inner))
		case key == "timeout": // at the top level, timeout would stop every job after this time
			f.reject(where+"."+key, "timeout is not a valid option in [%s]; to limit each store request, set backend_timeout above the first [table] header", where)
		case o != nil && !o.notInFile:
			f.reject(where+"."+key, "%s is not a valid option in [%s]; move the line above the first [table] header", key, where)
		case key != "url" && key != "password_file":
			f.reject(where+"."+key, "unknown option %s in [%s]; the valid options are url and password_file", key, where)
		case text == "":
			f.reject(where+"."+key, "%s must be a non-empty string in quotes", key)
		case key == "url":
			b.url = text
		case filepath.IsAbs(text):
			b.passwordFile = text
		default:
			b.passwordFile = filepath.Join(filepath.Dir(f.path), text)
		}
	}
	if table["url"] == nil {
		f.reject(where, "[%s] has no url; add one", where)
	}
	f.backends[name] = b
}

// texts converts a TOML value to command-line form, or returns nil if it has the wrong type. want
// describes the expected type. Every option accepts the empty string.
func (o *Option) texts(v any) (all []string, want string) {
	if v == "" {
		return []string{""}, ""
	}
	switch o.at(&Config{}).(type) {
	case *bool:
		return one[bool](v), "true or false, without quotes"
	case *int, *int64, *days:
		return one[int64](v), "a whole number, without quotes"
	case *Size:
		return append(one[int64](v), one[string](v)...), `a size like 500 or "16KB"`
	case *time.Duration:
		if number := append(one[int64](v), one[float64](v)...); number != nil {
			return nil, fmt.Sprintf(`a string in quotes with a unit, like "%ss"`, number[0])
		}
		return one[string](v), `a string in quotes with a unit, like "30s"`
	case *[]string:
		return listOf(v), `a string in quotes, or a list like ["a", "b"]`
	case *map[string]int:
		return pairsOf(v, one[int64]), "a table like { skipped = 0 }"
	case *map[string][]string:
		return pairsOf(v, commandsOf), `a table like { failed = "mail -s failed ops" }`
	}
	return one[string](v), "a string in quotes"
}

func one[T any](v any) []string {
	if _, ok := v.(T); ok {
		return []string{fmt.Sprint(v)}
	}
	return nil
}

// listOf converts a string or a list of strings.
func listOf(v any) (all []string) {
	list, _ := v.([]any)
	for _, text := range list {
		if one[string](text) == nil {
			return nil
		}
		all = append(all, text.(string))
	}
	return append(all, one[string](v)...)
}

// commandsOf converts the hook commands of one event. Like an empty string, an empty list disables
// the event's hooks.
func commandsOf(v any) []string {
	if list, ok := v.([]any); ok && len(list) == 0 {
		return []string{""}
	}
	return listOf(v)
}

// pairsOf converts a table to NAME=VALUE pairs.
func pairsOf(v any, values func(any) []string) (all []string) {
	table, ok := v.(map[string]any)
	if !ok {
		return nil
	}

	all = []string{} // an empty table is valid
	for _, name := range slices.Sorted(maps.Keys(table)) {
		found := values(table[name])
		if found == nil {
			return nil
		}
		for _, value := range found {
			all = append(all, name+"="+value)
		}
	}
	return all
}

func (f *configFile) reject(name, format string, a ...any) {
	f.problems = append(f.problems, Problem{exitConfig, f.at(name) + ": " + fmt.Sprintf(format, a...)})
}

// at returns "file:line" for a name, or for the closest enclosing table.
func (f *configFile) at(name string) string {
	name = clip(normalize(name))
	for f.lines[name] == 0 && name != "" {
		name = parent(name)
	}
	return fmt.Sprintf("%s:%d", f.path, max(f.lines[name], 1))
}

// linesOf maps each name to the line where it first appears, because the TOML library reports line
// numbers only for syntax errors.
func linesOf(text string) map[string]int {
	lines, table, n := map[string]int{}, "", 0
	for line := range strings.Lines(text) {
		n++
		line = normalize(line)
		name, _, isSetting := strings.Cut(line, "=")
		name = clip(table + name)
		if strings.HasPrefix(line, "[") {
			name, _, isSetting = strings.Cut(strings.TrimLeft(line, "["), "]")
			name = clip(name)
			table = name + "."
		}
		for ; isSetting && name != "" && lines[name] == 0; name = parent(name) {
			lines[name] = n
		}
	}
	return lines
}

// clip truncates a name to bound the cost of indexing it. The limit leaves room for the longest
// lock key plus an option name.
func clip(name string) string { return name[:min(len(name), 400)] }

// parent returns the name of the enclosing table.
func parent(name string) string { return name[:max(0, strings.LastIndexByte(name, '.'))] }

// normalize strips quotes and spaces, so that all spellings of a name are equal.
func normalize(name string) string {
	return strings.Map(func(r rune) rune {
		if strings.ContainsRune("\"' \t", r) {
			return -1
		}
		return r
	}, name)
}
