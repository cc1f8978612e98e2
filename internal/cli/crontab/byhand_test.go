package crontab

import (
	"regexp"
	"strings"
	"testing"
)

const keyOnlyLine = "0 2 * * * lockrun --key order-reconcile --ttl 45m -- ./job.sh"

// withoutFlags returns Options that set no flags for the jobs.
func withoutFlags() Options {
	return Options{Zone: options.Zone, Program: options.Program, Commands: options.Commands}
}

func TestCheckWarnsOfMissingStoreOrSchedule(t *testing.T) {
	const store, late = "specifies a shared store", "could run twice if one host finishes it before another host's cron starts it"

	for text, want := range map[string][]string{
		keyOnlyLine: {store, late + "; add --schedule '0 2 * * *'"},
		"@daily cd /srv && lockrun -k k -c 'a | b'":                    {store, late},
		"@daily lockrun -b prod -k k -- a":                             {late},
		"LOCKRUN_BACKEND=prod\n@daily lockrun -k k -- a":               {late},
		"@daily . ~/.profile; lockrun -k k -- a":                       {late},
		"TZ=Asia/Tokyo\n@daily lockrun -b prod -k k -- a":              {late + "; add --schedule 'CRON_TZ=Europe/Berlin @daily'"},
		"@daily lockrun -k k --schedule @daily -- a":                   {store},
		"@daily lockrun -k k --schedule @daily -c a":                   {store},
		"@daily lockrun -k k --ttl $T --run-id $(date +\\%F) -- a":     {store},
		keyOnlyLine + " # lockrun: ok":                                 nil,
		"@daily lockrun -b prod -k k --schedule @daily -- a":           nil,
		"@daily lockrun -b prod -k k --wait 1h -- a":                   nil,
		"@daily lockrun -b prod -k k --slots 3 -- a":                   nil,
		"@daily lockrun -b prod -k k --hold-at-least 5m -- a":          nil,
		"@daily lockrun -k tidy-$(hostname) -- a":                      nil,
		"@daily lockrun -k k $OPTIONS -- a":                            nil,
		"@daily lockrun --config /srv/lockrun.toml -k k -- a":          nil,
		"@daily LOCKRUN_RUN_ID=$(date +\\%F) lockrun -b p -k k -- a":   nil,
		"LOCKRUN_HOLD_AT_LEAST=5m\n@daily lockrun -b prod -k k -- a":   nil,
		"@daily token=$(lockrun acquire -k k --while-pid $$) && b; c ": nil,
	} {
		findings := Check(text, withoutFlags())
		warnings := strings.Join(warningsIn(findings), "\n")

		count := strings.Count(warnings, store) + strings.Count(warnings, late)
		if count != len(want) || len(withoutWarnings(findings)) > 0 {
			t.Errorf("%s\ngot warnings %q, want %q", text, warnings, want)
		}
		for _, part := range want {
			if !strings.Contains(warnings, part) {
				t.Errorf("%s\ngot warnings %q, want %q", text, warnings, part)
			}
		}
	}
}

func TestAdoptWarnsOfLinesThatIgnoreDefaults(t *testing.T) {
	const unless = ", unless another line has the same key and times"

	o := optionsWith(t, "-b", "prod", "--timeout", "1h")
	o.Prefix = "shop/"

	for line, want := range map[string]string{
		keyOnlyLine: `no store and no --schedule, so every host would run the job; ` +
			`replace the lockrun call with the job's command, without the quotes that -c needed, and write "# lockrun: --key order-reconcile --prefix '' --ttl 45m" above it` + unless + " (then add only -b prod)",
		"@daily lockrun -b redis://:hunter2@h -k shop/a -c 'a hunter2'": `no --schedule, so a host whose cron fires late would run the job again; ` +
			`replace the lockrun call with the job's command, without the quotes that -c needed, and write "# lockrun: --key a -b ..." above it` + unless,
		"@daily lockrun -k a --hook 'failed=page -t hunter2' -- a": "; add -b prod --schedule '@daily'" + unless + " (then add only -b prod)",
		"@daily lockrun -k a -- a; lockrun -k b -- b":              "; add -b prod --schedule '@daily'" + unless + " (then add only -b prod)",
		"@daily lockrun -k a --run-id $(date +\\%F) -- a":          "; add -b prod",
		"@daily lockrun -b prod -k a --schedule @daily -- a":       "",
		keyOnlyLine + " # lockrun: ok":                             "",
	} {
		source, adopted := Adopt(line, o)
		_, applied := Wrap(source, withoutFlags())

		for _, findings := range [][]Finding{adopted, applied} {
			warnings := strings.Join(warningsIn(findings), "\n")
			if !strings.HasSuffix(warnings, want) || (warnings == "") != (want == "") || strings.Contains(warnings, "hunter2") {
				t.Errorf("%s\ngot  %q\nwant %q", line, warnings, want)
			}
		}
	}
}

func TestSuggestedDirectivePreservesKey(t *testing.T) {
	o := optionsWith(t, "-b", "prod")
	o.Prefix = "shop/"

	source, findings := Adopt(keyOnlyLine, o)
	directive := regexp.MustCompile(`"(# lockrun: .*)" above it`).FindStringSubmatch(strings.Join(warningsIn(findings), ""))
	if directive == nil {
		t.Fatalf("no directive is suggested in %v", findings)
	}

	next, findings := Wrap(strings.Replace(source, keyOnlyLine, directive[1]+"\n0 2 * * * ./job.sh", 1), withoutFlags())
	changes, risks := Compare(keyOnlyLine+"\n", next, withoutFlags())

	isWhole := strings.Contains(next, "--key order-reconcile -b prod --ttl 45m --standby 2h15m") && strings.Contains(next, "--schedule")
	if !isWhole || len(findings)+len(risks) > 0 || len(changes) != 1 || changes[0].Kind != Changed {
		t.Errorf("got %v, %v and %+v for\n%s", findings, risks, changes, next)
	}
}
