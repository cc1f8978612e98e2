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

// assignments indexes all variable assignments of a crontab. All jobs share one index and none
// iterates over it, so that the cost is the sum of variables and jobs rather than their product.
type assignments struct {
	byName  map[string][]binding // in line order
	byValue map[string][]string  // the names that are assigned each value

	secretSizes map[int]bool // lengths of the values whose names suggest a secret
	options     []string     // names that set lockrun options
	stages      []string     // up to maxCandidates names that may select a stage or tenant
	storeLines  []int        // lines whose variable may select a store, as HOME and PGHOST do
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
	case isNew && len(a.stages) < maxCandidates && environmentName().MatchString(name):
		a.stages = append(a.stages, name)
	}

	if !among("MAILTO MAILFROM SHELL PATH TZ CRON_TZ", name) {
		a.storeLines = append(a.storeLines, b.line)
	}

	a.byName[name] = append(a.byName[name], b)
	a.byValue[b.value] = append(a.byValue[b.value], name)
	if secretName().MatchString(name) && len(b.value) <= maxCommand {
		a.secretSizes[len(b.value)] = true
	}
}

// above returns the variables in effect at line.
func (a *assignments) above(line int) *variables { return &variables{assignments: a, line: line} }

// last returns the variables in effect at the end of the crontab.
func (a *assignments) last() *variables { return a.above(math.MaxInt) }

// variables is one job's view of the assignments. A nil *variables has no variables.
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

func (v *variables) has(name string) bool {
	_, isSet := v.lookup(name)
	return isSet
}

// all returns the variables as a map. Its cost is linear in the crontab's number of variables.
func (v *variables) all() map[string]string {
	all := map[string]string{}
	for name := range v.byName {
		if value, isSet := v.lookup(name); isSet {
			all[name] = value
		}
	}
	return all
}

// forLockrun returns the variables that set lockrun options, as NAME=VALUE strings.
func (v *variables) forLockrun() (env []string) {
	for _, name := range v.options {
		if value, isSet := v.lookup(name); isSet {
			env = append(env, name+"="+value)
		}
	}
	return env
}

// reveals reports whether arg equals the value of any variable, or contains the value of a variable
// whose name suggests a secret.
func (v *variables) reveals(arg string) bool {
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
