package config

import (
	"slices"
	"strings"

	"github.com/lockrun/lockrun/backends"
)

// Variable returns the value of a variable in env, or "".
func Variable(env []string, name string) string {
	for _, kv := range env {
		if v, ok := strings.CutPrefix(kv, name); ok && strings.HasPrefix(v, "=") {
			return v[1:]
		}
	}
	return ""
}

// nested reports whether env is the environment of a job started by lockrun.
func nested(env []string) bool { return Variable(env, "LOCKRUN_OWNER") != "" }

// outerSchedule names the variable that passes the enclosing run's LOCKRUN_SCHEDULE to a nested
// lockrun. The nested run cannot simply ignore LOCKRUN_SCHEDULE as it ignores the run id, because a
// job may set that variable for the runs that it starts, and those runs would then repeat their
// ticks.
const outerSchedule = "LOCKRUN_ENCLOSING_SCHEDULE"

// inherited reports whether the value of an option's variable belongs to the enclosing run.
func inherited(o *Option, value string, env []string) bool {
	return nested(env) && (o.outer || o.Name == "schedule" && value == Variable(env, outerSchedule))
}

// variableSettings returns the options that are set in env. For a repeatable option, each line is a
// value.
func variableSettings(env []string) layer {
	found := layer{}
	for _, kv := range slices.Backward(env) { // the first duplicate wins, as in getenv
		variable, value, _ := strings.Cut(kv, "=")
		name, ours := strings.CutPrefix(variable, "LOCKRUN_")
		if !ours || value == "" {
			continue
		}
		o := optionByKey(strings.ToLower(name))
		if o == nil || o.variable() != variable || inherited(o, value, env) {
			continue
		}
		values := strings.FieldsFunc(value, func(r rune) bool { return r == '\n' && o.Many })
		found[o.Name] = setting{values: values, from: variable, level: fromVariable}
	}
	return found
}

// ChildEnv returns the job's environment: env without secrets, plus the variables in grant. It
// drops inherited values of those variables, because programs disagree on which duplicate wins.
func ChildEnv(env, grant []string) []string {
	if expr := Variable(env, "LOCKRUN_SCHEDULE"); expr != "" {
		grant = append(slices.Clip(grant), outerSchedule+"="+expr)
	}

	out := make([]string, 0, len(env)+len(grant))
	for _, kv := range env {
		name, value, _ := strings.Cut(kv, "=")
		switch name {
		case "LOCKRUN_PING", "LOCKRUN_HOOK", "LOCKRUN_PUSHGATEWAY", "LOCKRUN_TRACE":
			continue
		case "LOCKRUN_BACKEND", "LOCKRUN_RECORD", "LOCKRUN_FALLBACK":
			if value = withoutPasswords(value); value == "" {
				continue
			}
			kv = name + "=" + value
		}
		prefix := name + "="
		if !slices.ContainsFunc(grant, func(g string) bool { return strings.HasPrefix(g, prefix) }) {
			out = append(out, kv)
		}
	}
	return append(out, grant...)
}

// withoutPasswords removes the secrets from each URL in value. If a URL cannot be parsed, it
// returns "" to be safe.
func withoutPasswords(value string) string {
	lines := strings.Split(value, "\n")
	for i, line := range lines {
		if !isURL(line) {
			continue
		}

		lines[i] = backends.WithoutSecrets(line)
		if lines[i] == "" {
			return ""
		}
	}
	return strings.Join(lines, "\n")
}

// isURL reports whether text is meant as a URL, valid or not, rather than the name of a
// [backends.NAME] table.
func isURL(text string) bool { return strings.ContainsAny(text, ":/") }

// IsVariable reports whether the named environment variable sets an option.
func IsVariable(name string) bool {
	key, ours := strings.CutPrefix(name, "LOCKRUN_")
	if !ours {
		return false
	}

	o := optionByKey(strings.ToLower(key))
	return o != nil && o.variable() == name
}
