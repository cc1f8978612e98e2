package main

import (
	"go/token"
	"go/types"
	"regexp"
	"strings"
	"testing"

	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

// limitSources maps each row of the table of limits to the code that enforces the limit. A source
// is a file and a pattern, in which # stands for the constant expression.
var limitSources = map[string][]string{
	"key, run id, `--holder`, `--about`, `--prefix`": {
		`backends/key.go check\("key", key, #,`, `backends/key.go check\("run id", id, #,`,
		`backends/key.go check\("holder", name, #,`, `backends/key.go check\("description", words, #,`,
	},
	"`crontab --prefix`": {`internal/cli/crontab/read_key.go MaxPrefix = #`},
	"`--reason`":         {`backends/key.go check\("reason", words, #,`},

	"`--slots`, `--retries`, `--attempts`, `--pause-after`": {`internal/config/values.go case \*int:\s+n, err = o.number\(text, #\)`},

	"slots in `--with-slot`": {`internal/config/with.go maxWithSlots = #`},
	"duration":               {`internal/config/options.go maxDuration = #`},
	"[crontab](crontab.md) command or directive": {`internal/proc/shellscript/output.go MaxLine = #`},
	"TOML nesting":                   {`internal/config/file_shape.go maxDepth += #`},
	"configuration or password file": {`internal/config/file.go maxFileSize = #`, `backends/redis/open.go PasswordFile, #,`},
	"file named by `TZ`":             {`internal/schedule/zone.go maxZoneFile = #`},
	"kubeconfig":                     {`backends/internal/cloudauth/kubeauth/kubeconfig.go ReadWithin\(file, #,`},
	"existing `--metrics-file` (the job still runs)": {`internal/report/observe/totalsfile.go maxTotalsSize = #`},
	"hook output (the rest is discarded)":            {`internal/report/observe/hook.go maxOutput += #`},
	"request headers for `serve`":                    {`internal/cli/commands/serve.go MaxHeaderBytes: +#,`},
	"time to send `serve` a request":                 {`internal/cli/commands/serve.go ReadTimeout: +#,`},
	"`--ttl` (a minimum)":                            {`internal/client/holder/timing.go MinTTL = #`},
}

func TestDocsStateTheLimits(t *testing.T) {
	_, section, _ := strings.Cut(testutil.ReadFile(t, "docs/reference.md"), "\n## Limits\n")
	section, _, _ = strings.Cut(section, "\n## ")

	rows := regexp.MustCompile(`(?m)^\| (.+) \| (\d.*) \|$`).FindAllStringSubmatch(section, -1)
	if len(rows) != len(limitSources) {
		t.Errorf("the table has %d limits, want %d", len(rows), len(limitSources))
	}

	// Both sides are converted to bytes or milliseconds.
	manualUnits := strings.NewReplacer(",", "", " bytes", "", " levels", "", " KiB", "<<10", " MiB", "<<20", "ms", "", "s", "*1000", "d", "*86400000")
	codeUnits := strings.NewReplacer("time.Millisecond", "1", "time.Second", "1000", "time.Hour", "3600000")
	evaluate := func(expression string) string {
		result, err := types.Eval(token.NewFileSet(), nil, token.NoPos, expression)
		testutil.Check(t, err)
		return result.Value.ExactString()
	}

	for _, row := range rows {
		input, stated := row[1], row[2]
		if limitSources[input] == nil {
			t.Errorf("limitSources lacks %q", input)
		}

		for _, source := range limitSources[input] {
			file, pattern, _ := strings.Cut(source, " ")
			found := regexp.MustCompile(strings.Replace(pattern, "#", `([\w <*.-]+)`, 1)).FindStringSubmatch(testutil.ReadFile(t, file))
			if found == nil {
				t.Errorf("%s: %s does not match %s", input, file, pattern)
			} else if evaluate(codeUnits.Replace(found[1])) != evaluate(manualUnits.Replace(stated)) {
				t.Errorf("%s: the manual states %s, but %s has %s", input, stated, file, found[1])
			}
		}
	}
}
