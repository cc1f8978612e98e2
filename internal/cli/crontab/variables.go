package crontab

import (
	"math"
	"slices"
	"strings"

	"github.com/lockrun/lockrun/internal/config"
)

var assignment = pattern(`^("[^"=]*"|'[^'=]*'|[^ \t=]+)[ \t]*=[ \t]*(.*)$`)

func cutAssignment(content string) (name, value string, found bool) {
	if !strings.Contains(content, "=") || content[0] == '#' {
		return "", "", false
	}

	set := assignment().FindStringSubmatch(content)
	if set == nil {
		return "", "", false
	}
	return unquote(set[1]), unquote(set[2]), true
}

func unquote(s string) string {
	if len(s) >= 2 && s[0] == s[len(s)-1] && (s[0] == '"' || s[0] == '\'') {
		return s[1 : len(s)-1]
	}
	return s
}

// assignments has all that a crontab sets. Its jobs share them, and none looks at each, so that a crontab with many
// variables and many jobs costs no more than the sum of the two.
type assignments struct {
	byName  map[string][]binding // in the order of their lines
	byValue map[string][]string  // names

	secretSizes map[int]bool // of the values whose names look like those of secrets
	options     []string     // the names that lockrun reads
	stages      []string     // the first few that may say which stage or tenant a job is for
}

type binding struct {
	line  int
	value string
}

func assignmentsIn(lines []string) *assignments {
	a := &assignments{byName: map[string][]binding{}, byValue: map[string][]string{}, secretSizes: map[int]bool{}}

	for i, line := range lines {
		if name, value, isSet := cutAssignment(strings.Trim(line, blanks)); isSet {
			a.add(name, binding{line: i + 1, value: value})
		}
	}
	return a
}

func (a *assignments) add(name string, b binding) {
	switch isNew := a.byName[name] == nil; {
	case isNew && config.IsVariable(name):
		a.options = append(a.options, name)
	case isNew && len(a.stages) < few && environmentName().MatchString(name):
		a.stages = append(a.stages, name)
	}

	a.byName[name] = append(a.byName[name], b)
	a.byValue[b.value] = append(a.byValue[b.value], name)
	if secretName().MatchString(name) && len(b.value) <= maxCommand {
		a.secretSizes[len(b.value)] = true
	}
}

// above returns the variables as they are set above a line.
func (a *assignments) above(line int) *variables { return &variables{assignments: a, line: line} }

// last returns the variables as they are set at the end.
func (a *assignments) last() *variables { return a.above(math.MaxInt) }

// variables are those of one job. nil has none.
type variables struct {
	*assignments
	line int
}

func (v *variables) lookup(name string) (value string, isSet bool) {
	if v == nil {
		return "", false
	}

	bindings := v.byName[name]
	n, _ := slices.BinarySearchFunc(bindings, v.line, func(b binding, line int) int { return b.line - line })
	if n == 0 {
		return "", false
	}
	return bindings[n-1].value, true
}

func (v *variables) get(name string) string {
	value, _ := v.lookup(name)
	return value
}

// all returns a copy, which takes as long as the crontab has variables.
func (v *variables) all() map[string]string {
	all := map[string]string{}
	for name := range v.byName {
		if value, isSet := v.lookup(name); isSet {
			all[name] = value
		}
	}
	return all
}

// forLockrun returns those that set an option, as NAME=VALUE.
func (v *variables) forLockrun() (env []string) {
	for _, name := range v.options {
		if value, isSet := v.lookup(name); isSet {
			env = append(env, name+"="+value)
		}
	}
	return env
}

// givesAway reports whether an argument is the value of a variable, or contains that of a secret one.
func (v *variables) givesAway(arg string) bool {
	if v == nil {
		return false
	}

	isValue := func(text string, onlySecrets bool) bool {
		return text != "" && slices.ContainsFunc(v.byValue[text], func(name string) bool {
			return v.get(name) == text && (!onlySecrets || secretName().MatchString(name))
		})
	}

	for size := range v.secretSizes {
		for start := 0; start+size <= len(arg); start++ {
			if isValue(arg[start:start+size], true) {
				return true
			}
		}
	}
	return isValue(arg, false)
}
