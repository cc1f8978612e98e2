package crontab

import (
	"crypto/sha256"
	"fmt"
	"os"
	"slices"
	"strings"
)

// MaxPrefix is the maximum length of --prefix. It leaves room in a key for the name, the hash and a
// counter.
const MaxPrefix = 200

// keysOf returns the key of each job that is not skipped: the --key of its directive, or a
// generated key such as backup-1f2e3d4c. The algorithm must not change, because hosts with
// different releases must generate the same key. The hash excludes the job's directive.
func keysOf(jobs []*job) map[*job]string {
	jobs = slices.DeleteFunc(slices.Clone(jobs), func(j *job) bool { return j.directive.skip })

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
		// Give lines with the same command different keys. Otherwise one line could be skipped
		// because the other has completed the same tick.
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

		if named := j.directive.flags.Last("key"); named != "" {
			keys[j] = j.prefix + named
		}
	}
	return keys
}

// key returns the program's name followed by a hash of the job and of the strings in more. The
// command's arguments appear only in the hash, because they may be passwords.
func (j *job) key(more ...string) string {
	parts := append([]string{j.user, strings.TrimRight(j.command, blanks), j.input}, more...)

	// Hash the referenced variables too, because "backup $DB" is a different job for each value of
	// DB.
	os.Expand(j.command, func(name string) string {
		if name != "PATH" && name != "HOME" && name != "MAILTO" {
			parts = append(parts, j.above.get(name))
		}
		return ""
	})

	sum := sha256.Sum256([]byte(strings.Join(parts, "\x00")))
	return fmt.Sprintf("%s-%x", j.name, sum[:4])
}

// nameOf returns the name of the line's first program, without its extension, for use in a key, and
// that program's stand-in if it looks secret, or its receiver if it is really an argument.
func nameOf(shell shellLine) (name, standIn, receiver string) {
	if shell.outside == nil {
		return "job", "", ""
	}

	name, _, _ = strings.Cut(strings.ToLower(shell.outside.program), ".")
	words := strings.FieldsFunc(name, func(r rune) bool { return (r < 'a' || r > 'z') && (r < '0' || r > '9') && r != '_' })
	if len(words) == 0 {
		return "job", "", ""
	}
	return fmt.Sprintf("%.40s", strings.Join(words, "-")), shell.outside.standIn, shell.outside.receiver
}
