package crontab

import (
	"cmp"
	"path"
	"slices"
	"strings"

	"github.com/lockrun/lockrun/internal/proc/shellscript"
)

const (
	// auxiliaryCommands accompany a job's real work, so they make poor keys.
	auxiliaryCommands = "echo printf date export mkdir touch cat logger tee hostname"

	// taskRunners are omitted from a key if the task's name is descriptive enough.
	taskRunners = "manage django-admin flask artisan console occ drush rake rails bundle npm yarn pnpm mix make just"

	// vagueNames are qualified with the name of their directory.
	vagueNames = "run main index cron job script start task app"
)

var (
	interpreter = pattern(`^(python|php|ruby|perl|node)[\d.]*$|^(java|Rscript|run|exec)$`)
	notInName   = pattern(`[^a-z0-9_]+`)
)

// adoptedName returns the key that --adopt invents for a plain job, without its prefix.
func (p *plan) adoptedName() string {
	name, program := readableName(p.script, p.vars)
	standIn := p.adoptedStandIns()[program]
	if name == "" {
		name, standIn = p.name, cmp.Or(p.nameStandIn, p.nameReceiver)
	}
	if standIn == "" {
		return name
	}

	// Two jobs may differ only in the hidden word, so keep the default key's hash.
	return cmp.Or(shortName([]string{standIn}, ""), "job") + strings.TrimPrefix(p.key(), p.prefix+p.name)
}

// readableName returns a short key for a job, such as send_invoices, or "", and the supposed program
// from which that key derives. Apart from that program, it uses only words that cannot be secret.
func readableName(s shellscript.Script, vars *variables) (name, program string) {
	var words []string
	for _, c := range s.Commands {
		described := strings.Fields(asciiNames.describe(c, vars))
		if len(described) > 0 && (words == nil || among(auxiliaryCommands, words[0])) {
			words, program = described, c.Words[c.At]
		}
	}
	return shortName(words, s.Dir), program
}

// shortName makes a key of the words of a description.
func shortName(words []string, dir string) string {
	const longest = 32

	name := ""
	for _, part := range nameParts(words, dir) {
		part = strings.Trim(notInName().ReplaceAllString(strings.ToLower(part), "-"), "-")
		if longer := strings.Trim(name+"-"+part, "-"); name == "" || len(longer) <= longest {
			name = longer
		}
	}
	return strings.Trim(name[:min(len(name), longest)], "-")
}

// nameParts selects the most descriptive words of a description.
func nameParts(words []string, dir string) (parts []string) {
	for i, word := range words {
		if i == 0 && dirName().MatchString(word) {
			dir = path.Dir(word)
		}

		part := path.Base(word)
		if scriptName().MatchString(part) {
			part = strings.TrimSuffix(part, path.Ext(part))
		}

		switch {
		case interpreter().MatchString(word) && i+1 < len(words):
		case among("curl wget", word) && i+1 < len(words):
			dir, _, _ = strings.Cut(words[i+1], "/") // use the host name as the directory
		case isDispatcher(part):
			parts = []string{part} // the last dispatcher runs the task
		default:
			parts = append(parts, part)
		}
	}

	switch {
	case len(parts) > 1 && among(taskRunners, parts[0]) && (len(parts[1]) >= 8 || strings.ContainsAny(parts[1], "_:-")):
		return parts[1:]
	case len(parts) == 1 && among(vagueNames, parts[0]) && dir != "" && isSafeToShow(dir):
		return slices.Insert(parts, 0, path.Base(dir))
	}
	return parts
}

// isSafeToShow reports whether place, a directory or host name, may appear in a description.
func isSafeToShow(place string) bool {
	return dirName().MatchString(place) || (strings.Contains(place, ".") && webAddress().MatchString("http://"+place) && !strings.Contains(place, "/"))
}
