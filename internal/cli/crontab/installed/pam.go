package installed

import (
	"cmp"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/lockrun/lockrun/internal/cli/crontab"
)

// pamVariables returns what pam_env sets, each time that cron's settings for PAM call it.
func (c Cron) pamVariables(a Account) Variables {
	service := "cron"
	if c.Kind == crontab.Cronie {
		service = "crond"
		if c.pamFile("cronie") != "" { // Debian's name
			service = "cronie"
		}
	}

	v := Variables{Values: map[string]string{}}
	for _, args := range c.callsOfPamEnv(service, 0) {
		conf := cmp.Or(args["conffile"], "/etc/security/pam_env.conf")
		if !readPamEnvConf(v.Values, c.text(conf), a) {
			v.Doubt = "lockrun cannot read all of " + conf + ", so this job may lack variables that it has under cron"
		}

		if args["readenv"] != "0" {
			readEnvironment(v.Values, c.text(cmp.Or(args["envfile"], "/etc/environment")))
		}
		if args["user_readenv"] == "1" {
			v.Doubt = "cron also sets the variables of ~/.pam_environment, and this job does not get those"
		}
	}
	return v
}

func (c Cron) pamFile(name string) string {
	return cmp.Or(c.text("etc/pam.d/"+name), c.text("usr/lib/pam.d/"+name))
}

// callsOfPamEnv returns the arguments of each call in a file of pam.d, and in those that it includes.
func (c Cron) callsOfPamEnv(name string, depth int) (calls []map[string]string) {
	const deepest = 4 // files may include each other

	for _, line := range pamLines(c.pamFile(name)) {
		words := strings.Fields(line)
		module := slices.IndexFunc(words, func(word string) bool { return path.Base(word) == "pam_env.so" })
		includes := words[0] == "@include" || slices.Contains(words, "include") || slices.Contains(words, "substack")

		switch {
		case includes && depth < deepest:
			calls = append(calls, c.callsOfPamEnv(words[len(words)-1], depth+1)...)
		case module >= 0:
			args := map[string]string{}
			for _, word := range words[module+1:] {
				arg, value, _ := strings.Cut(word, "=")
				args[arg] = value
			}
			calls = append(calls, args)
		}
	}
	return calls
}

// pamLines returns the lines of a file as PAM sees them. A # starts a comment even inside quotes.
func pamLines(text string) (lines []string) {
	for line := range strings.Lines(strings.ReplaceAll(text, "\\\n", "")) {
		line, _, _ = strings.Cut(strings.TrimSuffix(line, "\n"), "#")
		if strings.TrimSpace(line) != "" {
			lines = append(lines, strings.TrimLeft(line, " \t"))
		}
	}
	return lines
}

// readEnvironment sets the variables of a file like /etc/environment.
func readEnvironment(values map[string]string, text string) {
	assignment := regexp.MustCompile(`^(?:export )?(\w+)=(?:["'](.*?)["']?|(.*))$`)

	for _, line := range pamLines(text) {
		if m := assignment.FindStringSubmatch(line); m != nil {
			values[m[1]] = m[2] + m[3]
		}
	}
}

// readPamEnvConf sets the variables of a pam_env.conf, and reports whether it has understood all of it.
func readPamEnvConf(values map[string]string, text string, a Account) (understood bool) {
	const value = `(?:"([^"\\]*)"|([^\s"\\]*))`
	setting := regexp.MustCompile(`^([^\s=]+)(?:\s+DEFAULT=` + value + `)?(?:\s+OVERRIDE=` + value + `)?\s*$`)
	reference := regexp.MustCompile(`[$@]\{[^}]*\}`)

	understood = true
	expand := func(text string) string {
		return reference.ReplaceAllStringFunc(text, func(ref string) string {
			if ref[0] == '$' {
				return values[ref[2:len(ref)-1]]
			}

			item, known := map[string]string{"@{HOME}": a.home, "@{PAM_USER}": a.name}[ref]
			understood = understood && known
			return item
		})
	}

	for _, line := range pamLines(text) {
		m := setting.FindStringSubmatch(line)
		switch {
		case m == nil:
			understood = false
		case m[2]+m[3]+m[4]+m[5] == "" && !strings.Contains(line, `""`):
			delete(values, m[1])
		default:
			values[m[1]] = cmp.Or(expand(m[4]+m[5]), expand(m[2]+m[3]))
		}
	}
	return understood
}
