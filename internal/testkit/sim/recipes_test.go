package sim

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/lockrun/lockrun/internal/cli/crontab"
	"github.com/lockrun/lockrun/internal/config"
)

// withoutEffect lists the options that do not affect which host runs a job. No generated job lasts
// long enough to reach a --timeout.
var withoutEffect = []string{"about", "exit-code", "holder", "keep-output", "key", "prefix", "timeout"}

// option matches a long option and its value, if any.
var option = regexp.MustCompile(`--([a-z][a-z-]*)(?: +("[^"]*"|'[^']*'|[^-\s]\S*))?`)

func TestRecipesAreAsWritten(t *testing.T) {
	for _, r := range recipes {
		var command string
		for _, prefix := range r.linePrefixes {
			command += commandIn(t, r.source, prefix) + " "
		}
		if r.converts {
			command = convert(t, command)
		}

		written := runOf(t, command)
		if r.converts {
			written.Schedule = ""
		}
		if literal(written) != literal(r.line) {
			t.Errorf("%s has %s, but generate_recipes.go has %s", r.source, literal(written), literal(r.line))
		}
	}
}

// commandIn returns the first command line in the file source that begins with prefix, without the
// job's command.
func commandIn(t *testing.T, source, prefix string) string {
	data, err := os.ReadFile(filepath.Join(repository, source))
	if err != nil {
		t.Fatal(err)
	}

	_, text, found := strings.Cut(string(data), prefix)
	if !found {
		t.Fatalf("%s no longer has %q; correct generate_recipes.go", source, prefix)
	}

	text = regexp.MustCompile(`"(--[a-z-]*)",\s+`).ReplaceAllString(prefix+text, "$1 ") // a YAML list
	text = regexp.MustCompile(`",\s+`).ReplaceAllString(text, `" `)

	command, _, _ := strings.Cut(text, "\n")
	command, _, _ = strings.Cut(command, " -- ")
	return command
}

// convert returns the line that lockrun crontab writes for a job when given the options in command.
func convert(t *testing.T, command string) string {
	flags := config.Flags{"backend": {"prod"}}
	for _, m := range option.FindAllStringSubmatch(command, -1) {
		if m[1] != "adopt" && m[1] != "key" {
			flags[m[1]] = []string{m[2]}
		}
	}

	source, o := "0 2 * * * job\n", crontab.Options{Zone: "UTC", Program: "lockrun", Jobs: config.Jobs{Flags: flags}}
	if strings.Contains(command, "--adopt") {
		source, _ = crontab.Adopt(source, o)
	}

	line, findings := crontab.Wrap(source, o)
	if line == "" {
		t.Fatalf("%s converts nothing: %v", command, findings)
	}
	return line
}

// runOf converts the options in command to a Run.
func runOf(t *testing.T, command string) (r Run) {
	durations := map[string]*time.Duration{"catch-up": &r.CatchUp, "grace": &r.Grace, "standby": &r.Standby, "ttl": &r.TTL, "wait": &r.Wait}

	for _, m := range option.FindAllStringSubmatch(command, -1) {
		name, value := m[1], strings.Trim(m[2], `"'`)

		var err error
		switch {
		case durations[name] != nil:
			*durations[name], err = parseDuration(value)
		case name == "attempts":
			r.Attempts, err = strconv.Atoi(value)
		case name == "schedule":
			r.Schedule = strings.TrimPrefix(value, "CRON_TZ=Etc/UTC ") // the simulator's default
		case name == "run-id":
			r.RunID = strings.TrimPrefix(value, "$")
		case !slices.Contains(withoutEffect, name):
			t.Errorf("the simulator does not generate --%s, which is used in: %s", name, command)
		}
		if err != nil {
			t.Errorf("%s: %v", command, err)
		}
	}
	return r
}

func parseDuration(text string) (time.Duration, error) {
	if days, inDays := strings.CutSuffix(text, "d"); inDays {
		n, err := strconv.Atoi(days)
		return time.Duration(n) * day, err
	}
	return time.ParseDuration(text)
}
