package crontab

import (
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/lockrun/lockrun/internal/proc/shellscript"
)

// maxAbout keeps a description short enough for a table.
const maxAbout = 80

// dispatchers are programs that take a task name or subcommand as their first argument.
const dispatchers = `manage django-admin flask artisan console occ drush wp magento yii cake composer rake rails bundle npm yarn
	pnpm npx mix make just poetry uv pipenv celery airflow dbt git svn docker podman compose docker-compose kubectl helm
	systemctl service supervisorctl certbot restic borg rclone pgbackrest barman aws gcloud gsutil az apt apt-get dnf yum zfs
	zpool`

const (
	scriptExtension = `\.(sh|py|php|rb|pl|js|mjs|ts|jar|R|sql|ya?ml)$`
	topDirectory    = `^/(etc|var|srv|opt|home|tmp|usr|mnt|data|backups?)`
)

var (
	programName = pattern(`^[\w.~/+-]+$`)
	scriptName  = pattern(`^[\w.~/-]+` + scriptExtension)
	taskName    = pattern(`^[a-z]+([_:.-][a-z]+){0,4}$`)
	secretName  = pattern(`(?i)pass|pwd|secret|token|key`)
	dirName     = pattern(topDirectory + `(/[a-z._-]*)*$`)
	webAddress  = pattern(`^https?://(?:[^/]*@)?([a-z0-9.-]+)(?::\d+)?(?:[/?][^@]*)?$`)
	pageName    = pattern(`/([a-z_-]+\.php)(?:\?|$)`)

	commonTask = pattern(`^(archive|backup|build|check|clean|clear|collect|daily|delete|drop|dump|expire|export|fetch|full|` +
		`generate|hourly|import|incremental|index|load|monthly|nightly|notify|poll|process|prune|publish|purge|rebuild|refresh|` +
		`reindex|renew|report|rotate|scan|send|sync|update|upload|vacuum|verify|weekly)(up|s)?([_-][a-z]+){0,3}$`)
)

// namePatterns match the file names that a description may contain.
type namePatterns struct{ program, script, dir func() *regexp.Regexp }

var (
	// asciiNames is the basis of adopted keys, which must be the same in every release. Releases up
	// to 1.3.0 also used it for descriptions, and those descriptions remain in installed crontabs
	// and in stores.
	asciiNames = namePatterns{program: programName, script: scriptName, dir: dirName}

	unicodeNames = namePatterns{
		program: pattern(`^[\pL\pM\pN_.~/+-]+$`),
		script:  pattern(`^[\pL\pM\pN_.~/-]+` + scriptExtension),
		dir:     pattern(topDirectory + `(/[\p{Ll}\p{Lo}\p{Lm}\pM._-]*)*$`),
	}
)

// about returns the job's default description (--about). Descriptions are saved in the store and
// any argument may be a password, so the result contains only program names and words whose
// position and form show that they are not secrets.
func about(s shellscript.Script, vars *variables) string {
	return unicodeNames.about(s, vars, standInsOf(s))
}

func (n namePatterns) about(s shellscript.Script, vars *variables, hidden standIns) string {
	var parts []string
	for _, c := range s.Commands {
		part := hidden[c.Words[c.At]]
		if part == "" || c.Substituted {
			part = n.describe(c, vars)
		}
		if part != "" && !slices.Contains(parts, part) {
			parts = append(parts, part)
		}
	}

	text := ""
	for _, part := range parts {
		if longer := strings.TrimPrefix(text+", "+part, ", "); len(longer) <= maxAbout {
			text = longer
		}
	}

	if longer := text + " in " + s.Dir; text != "" && n.dir().MatchString(s.Dir) && len(longer) <= maxAbout {
		return longer
	}
	return text
}

// describe returns the description of one command, or "" if c does not help to identify the job.
func (n namePatterns) describe(c shellscript.Command, vars *variables) string {
	name := c.Name()
	if c.Substituted || slices.Contains(shellscript.Harmless, name) || slices.Contains(shellscript.Launchers, name) || !n.program().MatchString(name) {
		return ""
	}

	// Keep the directory, which distinguishes one run.sh from another, unless it is a bin
	// directory.
	kept := []string{name}
	if dir := path.Dir(c.Words[c.At]); n.dir().MatchString(dir) && !strings.HasSuffix(dir, "bin") {
		kept[0] = c.Words[c.At]
	}

	last := name // the program whose first argument is next, or ""
	for _, arg := range c.Args() {
		shown := n.safePart(arg, last)
		if shown != "" && !vars.reveals(arg) && len(strings.Join(kept, " ")+shown) < maxAbout {
			kept = append(kept, shown)
		}

		switch {
		case isDispatcher(shown), n.script().MatchString(shown):
			last = shown
		// The task name is still to come, so keep last.
		case among("run exec", shown), strings.HasPrefix(arg, "--") && strings.Contains(arg, "="):
		default:
			last = ""
		}
	}
	return strings.Join(kept, " ")
}

// safePart returns the part of arg that cannot be a secret, or "". If arg is a program's first
// argument, last names that program; otherwise last is "".
func (n namePatterns) safePart(arg, last string) string {
	if m := webAddress().FindStringSubmatch(arg); m != nil { // the path of a ping URL is a secret
		if page := pageName().FindStringSubmatch(strings.SplitN(arg, "?", 2)[0]); page != nil {
			return m[1] + "/" + page[1]
		}
		return m[1]
	}

	switch {
	case n.script().MatchString(arg), n.program().MatchString(arg) && isDispatcher(path.Base(arg)):
		return path.Base(arg)
	case isDispatcher(last) && taskName().MatchString(arg):
		return arg
	case strings.HasPrefix(arg, "--") && commonTask().MatchString(arg[2:]):
		return arg
	case last != "" && !secretName().MatchString(arg) && (commonTask().MatchString(arg) || n.dir().MatchString(arg)):
		return arg
	}
	return ""
}

func isDispatcher(name string) bool {
	return among(dispatchers, strings.TrimSuffix(name, path.Ext(name)))
}
