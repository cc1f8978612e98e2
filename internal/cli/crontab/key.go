package crontab

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"os"
	"slices"
	"strings"
)

// MaxPrefix leaves room in a key for the name, the hash and a counter.
const MaxPrefix = 200

// keysOf gives each job that is not wrapped a key like backup-1f2e3d4c. Hosts with different releases have to agree on
// it, so the way it is made must not change. A mark is no part of it.
func keysOf(jobs []*job) map[*job]string {
	jobs = slices.DeleteFunc(slices.Clone(jobs), func(j *job) bool { return j.mark.skip })

	uses, taken := map[string]int{}, map[string]bool{}
	for _, j := range jobs {
		uses[j.prefix+j.key()]++
		for _, call := range j.shell.calls {
			uses[call.Key]++
			taken[call.Key] = true
		}
	}

	keys, numbers := map[*job]string{}, map[string]int{}
	for _, j := range jobs {
		// Lines with the same command stay separate jobs. Otherwise one could find its tick done by the other.
		base := j.prefix + j.key()
		if uses[base] > 1 {
			base = j.prefix + j.key(j.times)
		}

		key := base
		for n := max(2, numbers[base]); taken[key]; n++ {
			key, numbers[base] = fmt.Sprintf("%s-%d", base, n), n
		}
		keys[j] = key
		taken[key] = true

		if named := j.mark.flags.Last("key"); named != "" {
			keys[j] = j.prefix + named
		}
	}
	return keys
}

// key shows only the program's name, because arguments may be passwords.
func (j *job) key(more ...string) string {
	parts := append([]string{j.user, strings.TrimRight(j.command, blanks), j.input}, more...)

	// With another value of DB, "backup $DB" is another command.
	os.Expand(j.command, func(name string) string {
		if name != "PATH" && name != "HOME" && name != "MAILTO" {
			parts = append(parts, j.above.get(name))
		}
		return ""
	})

	sum := sha256.Sum256([]byte(strings.Join(parts, "\x00")))
	return fmt.Sprintf("%s-%x", j.name, sum[:4])
}

// nameOf returns the first program of the line, without its extension.
func nameOf(shell shellLine) string {
	if len(shell.outside) == 0 {
		return "job"
	}

	name, _, _ := strings.Cut(strings.ToLower(shell.outside[0]), ".")
	words := strings.FieldsFunc(name, func(r rune) bool { return (r < 'a' || r > 'z') && (r < '0' || r > '9') && r != '_' })

	return fmt.Sprintf("%.40s", cmp.Or(strings.Join(words, "-"), "job"))
}
