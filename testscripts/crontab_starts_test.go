package testscripts

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
	"github.com/lockrun/lockrun/internal/ui"
)

// lineShape is a way to call lockrun in a crontab. OPTIONS stands for the options, and QUOTED for a
// whole call in quotes.
type lineShape struct {
	text  string
	plain bool // the line shows all that lockrun receives, so --check must report each refusal
}

var lineShapes = []lineShape{
	{"* * * * * lockrun OPTIONS -- true", true},
	{"* * * * * lockrun run OPTIONS true", true},
	{"* * * * * lockrun OPTIONS --schedule '* * * * *' -c 'true'", true}, // like a converted line
	{`* * * * * lockrun OPTIONS -c "true $HOME" >>log`, true},
	{"* * * * * sleep 0; nice -n 5 lockrun OPTIONS -- true $HOME", true},
	{"* * * * * cd . && flock -n file timeout 1m lockrun OPTIONS -- true", true},
	{"* * * * * sh -c QUOTED", true},
	{"@reboot lockrun OPTIONS -- true", true},

	{"* * * * * . ./profile; lockrun OPTIONS -- true", false},
	{"* * * * * env LOCKRUN_KEY=k LOCKRUN_RUN_ID=1 LOCKRUN_TTL=1h lockrun OPTIONS -- true", false},
	{"* * * * * LOCKRUN_KEY=k LOCKRUN_RUN_ID=1 lockrun OPTIONS -- true", false},
	{"* * * * * lockrun OPTIONS $(cat corrections) -- true", false},
	{"* * * * * lockrun OPTIONS --holder $(echo h; cat corrections) -- true", false},
	{"@reboot xargs -a corrections sh -c 'exec \"$@\" -- true' - lockrun OPTIONS", false},
}

// candidateValues returns valid and invalid values of o. The test does not know which are which.
func candidateValues(o *config.Option, dir, server string) []string {
	switch o.Arg {
	case "":
		return []string{"true", "true", "false", "maybe"}
	case "URL|NAME":
		return []string{"sqlite://" + dir + "/other.db", "prod@eu", "redsi://127.0.0.1", "unix:///redis.sock", "sqlite:x"}
	case "URL":
		return []string{server, server, "ftp"}
	case "FILE":
		return []string{dir + "/empty", ""}
	case "CRON":
		return []string{"* * * * *", "* * * * *", "61 * * * *", ""}
	case "NAME=N":
		return []string{"skipped=0", "done=0", "75=0", "skipped"}
	case "EVENT=COMMAND":
		return []string{"failed=echo x", "faild=true", "true"}
	case "KEY=N":
		return []string{"db=2", "k=2", "db"}
	case "N", "SIZE":
		return []string{"0", "1", "1", "2", "2", "-1", "1.5"}
	}

	values := strings.Split(o.Arg, "|") // an option's choices are its valid values
	switch {
	case o.Name == "splay":
		return []string{"0", "10ms", "45x"}
	case values[0] == "D":
		return append(values[1:], "0", "10ms", "40s", "40s", "1 hour", "1h", "45x", "5")
	}
	return append(values, values[0], "k", "")
}

// generatedLine is a crontab with one job.
type generatedLine struct {
	lineShape
	variables   []string
	corrections []string // other values of the line's options
}

// generateLine returns a line with the nth shape. It has the option first, whose value also depends
// on n so that every value occurs, and up to two random options.
func generateLine(r *rand.Rand, first *config.Option, n int, dir, server string) generatedLine {
	all := slices.DeleteFunc(config.RunCommand.Flags(), func(o *config.Option) bool { return o.Name == "help" })
	g := generatedLine{lineShape: lineShapes[n], variables: []string{"LOCKRUN_BACKEND=sqlite://" + dir + "/store.db"}}

	var options []string
	if r.IntN(10) > 0 {
		options = append(options, "-k k")
	}

	for i, o := range []*config.Option{first, all[r.IntN(len(all))], all[r.IntN(len(all))]}[:1+r.IntN(3)] {
		values := candidateValues(o, dir, server)
		value := values[r.IntN(len(values))]
		if i == 0 {
			value = values[n%len(values)]
		}
		variable := "LOCKRUN_" + strings.ToUpper(strings.ReplaceAll(o.Name, "-", "_"))

		// Another config file may cure any conflict, and --check does not read it.
		g.plain = g.plain && o.Name != "config"
		if other := values[0]; !o.Many && !strings.Contains(other, " ") && o.Name != "key" && o.Name != "command" {
			g.corrections = append(g.corrections, o.Flag()+"="+other)
		}

		switch form := r.IntN(8); {
		case form == 0 && config.IsVariable(variable) && o.Name != "backend":
			g.variables = slices.Insert(g.variables, 0, variable+"="+value)
		case form == 1 && o.Name != "schedule":
			g.variables = append(g.variables, fmt.Sprintf("V%d=1", i))
			options, g.plain = append(options, fmt.Sprintf(`%s="${V%d:+%s}"`, o.Flag(), i, value)), false
		case form == 2, o.Arg == "":
			options = append(options, o.Flag()+"="+ui.ShellWord(value))
		default:
			options = append(options, o.Flag()+" "+ui.ShellWord(value))
		}
	}

	joined := strings.Join(options, " ")
	g.text = strings.NewReplacer("OPTIONS", joined, "QUOTED", ui.ShellWord("lockrun "+joined+" -- true")).Replace(g.text)
	return g
}

// TestCheckAgreesWithRealStarts compares crontab --check with a start of the same line.
func TestCheckAgreesWithRealStarts(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer server.Close()

	r := rand.New(rand.NewPCG(1, 2))
	counts := map[string]int{}
	for _, o := range config.RunCommand.Flags() {
		for n := range lineShapes {
			if o.Name != "help" {
				h := newHost(t, "", "")
				counts[h.compareWithStart(generateLine(r, o, n, h.dir, server.URL))]++
			}
		}
	}

	for _, result := range []string{"works", "error", "warning"} {
		if counts[result] < 30 {
			t.Errorf("too few lines have the result %q: %v", result, counts)
		}
	}
}

// hostConfig keeps every run away from the directory of the default store.
const hostConfig = `backend = "sqlite://DIR/store.db"
fallback = "sqlite://DIR/fallback.db"
metrics_file = "DIR/metrics.prom"

[backends."prod@eu"]
url = "sqlite://DIR/eu.db"
`

// compareWithStart checks and starts g, and returns the kind of result.
func (h *host) compareWithStart(g generatedLine) string {
	testutil.Check(h.t, os.MkdirAll(h.file(".config/lockrun"), 0o755))
	crontab := strings.Join(g.variables, "\n") + "\n" + g.text + "\n"
	for name, text := range map[string]string{
		".config/lockrun/config.toml": strings.ReplaceAll(hostConfig, "DIR", h.dir),
		"profile":                     "export LOCKRUN_KEY=k LOCKRUN_RUN_ID=1 LOCKRUN_TTL=1h LOCKRUN_RETRIES=0\n",
		"corrections":                 strings.Join(g.corrections, "\n"),
		"empty":                       "",
		"jobs.cron":                   crontab,
	} {
		testutil.WriteFile(h.t, h.file(name), text, 0o600)
	}

	check := h.start("crontab", "--check", "jobs.cron")
	command := strings.TrimPrefix(strings.TrimPrefix(g.text, "* * * * * "), "@reboot ")
	start := h.with(g.variables...).asCron(command)
	h.await("the check and the start exit", func() bool { return check.exited() && start.exited() })
	verdict, code := check.code, start.code

	report := check.stdout() + check.stderr()
	refusals := regexp.MustCompile(`(?m)(?:would not start the job: |: (?P<old>(?:--schedule|LOCKRUN_SCHEDULE) "(?:61|\.\.\.)))(.*?)(?: \(assuming .*)?$`).FindAllStringSubmatch(report, -1)
	reasons := reasonsIn(start.stderr())
	fail := func(problem string) {
		h.t.Errorf("%s\n%s--check exits %d:\n%sthe start exits %d:\n%s", problem, crontab, verdict, report, code, start.stderr())
	}

	isRefused := code == 64 || code == 78 || (code == 123 && strings.Contains(g.text, "xargs"))
	switch {
	case !isRefused && (verdict != 0 || refusals != nil):
		fail("false alarm")
	case !isRefused:
		return "works"
	case refusals == nil && g.plain:
		fail("no refusal is reported")
	case len(refusals) > 1:
		fail("more than one refusal is reported")
	case refusals == nil:
	case g.plain && refusals[0][1] == "" && !matchesReason(refusals[0][2], reasons):
		fail("the reason is not the run's")
	case verdict == 0:
		return "warning"
	default:
		return "error"
	}
	return "other"
}

// reasonsIn returns the messages in a run's stderr, in either log format.
func reasonsIn(stderr string) (reasons []string) {
	for line := range strings.Lines(stderr) {
		var entry struct{ Msg string }
		if json.Unmarshal([]byte(line), &entry) != nil {
			entry.Msg = strings.TrimPrefix(line, "lockrun: ")
		}
		reasons = append(reasons, entry.Msg)
	}
	return reasons
}

// matchesReason reports whether one of reasons begins with reported, apart from omitted values.
func matchesReason(reported string, reasons []string) bool {
	pattern := regexp.MustCompile("^" + strings.ReplaceAll(regexp.QuoteMeta(reported), `\.\.\.`, ".*"))
	return slices.ContainsFunc(reasons, pattern.MatchString)
}
