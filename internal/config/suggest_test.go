package config

import (
	"strings"
	"testing"
)

func TestUsageErrorsIncludeHints(t *testing.T) {
	for line, want := range map[string]string{
		"stauts":                "did you mean lockrun status?",
		"histroy -b prod":       "did you mean lockrun history?",
		"list":                  "did you mean lockrun status?",
		"rerun nightly":         "did you mean lockrun retry?",
		"log nightly":           "did you mean lockrun logs?",
		"/run/lock/a backup":    "unlike flock, lockrun takes no lock file; use --key NAME",
		"./backup.sh":           "to run it as a job: lockrun --key KEY -- ./backup.sh",
		"backup ./job.sh":       "to use it as the key: lockrun --key backup -- ./job.sh",
		"./dump -psecret":       "to run it as a job: lockrun --key KEY -- ./dump ARGUMENTS",
		"--ttl 1h a ./job.sh":   "after your options: --key a -- ./job.sh",
		"--tll 1h":              "did you mean --ttl?",
		"--tls":                 "see lockrun help run",
		"bun job.ts":            "to run it as a job",
		"\u2013key a -- x":      "\"\u2013key\" has a typographic dash",
		"-k a \u2014ttl=1h x":   "\"\u2014ttl\" has a typographic dash",
		"--on\u2011lost kill":   "has a typographic dash",
		"--kye a -- x":          "did you mean --key?",
		"check -b redis://db a": "lockrun check -b redis://db --prefix a",
		"make":                  "to run it as a job",
		"-n -k a -- x":          "from flock, omit the option",
		"-w 10 -k a -- x":       "--wait 10s",
		"acquire -E 0 -k a":     "--exit-code skipped=N",
		"--lock-at-most-for 5":  "from ShedLock, use --ttl D",
		"--lockAtLeastFor=5":    "--hold-at-least D",
		"status --store prod":   "did you mean --backend?",
		"--timout 1h":           "did you mean --timeout?",
		"--keep 1KB":            "did you mean --keep-output?",
		"prune --dry-run":       "did you mean --print?",
		"--dry-run -k a -- x":   "lockrun doctor",
		"status --key a":        "lockrun status KEY",
		"crontab -k a":          "above the job",
		"-k a -o -- job":        "use --descendants leave",
		"status -n":             "see lockrun help status",
		"status --wait":         "see lockrun help status",
		"check a":               "lockrun check --prefix a",
	} {
		_, problems := Read(AllCommands, strings.Fields(line), nil, nil)
		if len(problems) == 0 || !strings.Contains(problems[0].Text, want) {
			t.Errorf("%s: got %v, want %s", line, problems, want)
		}
	}
}

// The hint for a flag that lockrun itself defines would never be shown.
func TestTranslatedOptionsAreUnknown(t *testing.T) {
	for _, o := range RunCommand.Flags() {
		if translationOf(o.Flag()) != nil || translationOf("-"+o.Short) != nil {
			t.Errorf("%s is lockrun's own option, but is in Translations", o.Flag())
		}
	}
}
