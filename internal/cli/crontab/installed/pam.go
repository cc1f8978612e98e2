package installed

import (
	"cmp"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/lockrun/lockrun/internal/cli/crontab"
)

// pamCalls returns the arguments of each invocation of the PAM module when cron starts a job with
// the given account and crontab.
func (c Cron) pamCalls(module string, a Account, in Crontab) []map[string]string {
	switch {
	case c.Kind == crontab.BusyBox, c.Kind == crontab.Cronie && in.Path != "" && a.uid == "0":
		return nil
	case c.Kind != crontab.Cronie:
		return c.callsIn("cron", module, 0)
	case c.pamFile("cronie") != "": // cronie's PAM service name on Debian
		return c.callsIn("cronie", module, 0)
	}
	return c.callsIn("crond", module, 0)
}

// Umask returns the umask that a job starts with: cron's own, unless pam_umask overrides it.
func (c Cron) Umask(a Account, in Crontab) int {
	setting := func(name string) string {
		m := regexp.MustCompile(`(?m)^\s*` + name + `\s+(\w+)`).FindStringSubmatch(c.readFile("etc/login.defs"))
		if m == nil {
			return ""
		}
		return m[1]
	}

	mask := 0o022
	for _, args := range c.pamCalls("pam_umask.so", a, in) {
		if chosen, err := strconv.ParseUint(cmp.Or(args["umask"], setting("UMASK")), 8, 9); err == nil {
			mask = int(chosen)
		}

		_, on := args["usergroups"]
		_, off := args["nousergroups"]
		if (on || setting("USERGROUPS_ENAB") == "yes") && !off && a.hasPrivateGroup() {
			mask = mask&^0o070 | mask>>3&0o070 // copy the owner's bits to the group
		}
	}
	return mask
}

// pamVariables returns the environment variables that pam_env sets.
func (c Cron) pamVariables(a Account, in Crontab) Variables {
	v := Variables{Values: map[string]string{}}

	for _, args := range c.pamCalls("pam_env.so", a, in) {
		conf := cmp.Or(args["conffile"], "/etc/security/pam_env.conf")
		if !readPamEnvConf(v.Values, c.readFile(conf), a) {
			v.Warning = "lockrun cannot parse part of " + conf + ", so this job may lack environment variables that cron would set"
		}

		if args["readenv"] != "0" {
			readEnvironment(v.Values, c.readFile(cmp.Or(args["envfile"], "/etc/environment")))
		}
		if args["user_readenv"] == "1" {
			v.Warning = "cron also sets environment variables from ~/.pam_environment, which this run does not receive"
		}
	}
	return v
}

func (c Cron) pamFile(name string) string {
	return cmp.Or(c.readFile("etc/pam.d/"+name), c.readFile("usr/lib/pam.d/"+name))
}

// callsIn returns the arguments of each invocation of module in the pam.d file name and the files
// that it includes.
func (c Cron) callsIn(name, module string, depth int) (calls []map[string]string) {
	const deepest = 4 // includes may form a cycle

	for _, line := range pamLines(c.pamFile(name)) {
		words := strings.Fields(line)
		at := slices.IndexFunc(words, func(word string) bool { return path.Base(word) == module })
		includes := words[0] == "@include" || slices.Contains(words, "include") || slices.Contains(words, "substack")

		switch {
		case includes && depth < deepest:
			calls = append(calls, c.callsIn(words[len(words)-1], module, depth+1)...)
		case at >= 0:
			args := map[string]string{}
			for _, word := range words[at+1:] {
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

// readEnvironment parses text in the format of /etc/environment into values.
func readEnvironment(values map[string]string, text string) {
	assignment := regexp.MustCompile(`^(?:export )?(\w+)=(?:["'](.*?)["']?|(.*))$`)

	for _, line := range pamLines(text) {
		if m := assignment.FindStringSubmatch(line); m != nil {
			values[m[1]] = m[2] + m[3]
		}
	}
}

// readPamEnvConf parses text in the format of pam_env.conf into values, and reports whether it
// could parse all of text.
func readPamEnvConf(values map[string]string, text string, a Account) (understood bool) {
	const value = `(?:"([^"\\]*)"|([^\s"\\]*))`
	setting := regexp.MustCompile(`^([^\s=]+)(?:\s+DEFAULT=` + value + `)?(?:\s+OVERRIDE=` + value + `)?\s*$`)
	reference := regexp.MustCompile(`[$@]\{[^}]*\}`)

	// Limit the total size of all references, because each line can double a variable's length.
	budget := 256 << 10

	understood = true
	expand := func(text string) string {
		return reference.ReplaceAllStringFunc(text, func(ref string) string {
			if ref[0] == '$' {
				value := values[ref[2:len(ref)-1]]
				if len(value) > budget {
					understood = false
					return ""
				}
				budget -= len(value)
				return value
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
