package crontab

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
)

// adoptedLine returns the line that results from --adopt and --apply, and the findings of --adopt.
func adoptedLine(t *testing.T, text string) (Line, []Finding) {
	t.Helper()
	source, findings := Adopt(text, options)
	return Lines(mustWrap(t, source, bare()), bare())[0], findings
}

func TestAdoptNamesNoJobAfterAnArgument(t *testing.T) {
	for _, c := range []struct{ command, key, about string }{
		{"python3 01_load.py hunter2", "01_load-HASH", "01_load.py"},
		{"nice 01_load.sh hunter2", "01_load-HASH", "01_load.sh"},
		{"flock -n /run/lock/load 01_load.sh hunter2", "01_load-HASH", "01_load.sh"},
		{"bash 01_load.bash hunter2", "01_load-bash-HASH", "01_load.bash"},
		{"bash -Es hunter2", "bash-HASH", "bash"},
		{"sh -e -s -- hunter2", "sh-HASH", "sh"},
		{"curl https://get.example/a | bash -s hunter2", "get-example", "curl get.example, bash"},
		{"perl - hunter2", "perl-HASH", "perl"},
		{"php -- hunter2", "php-HASH", "php"},
		{"python3 -mapp hunter2", "python3-HASH", "python3"},
		{"python3 -m 01_load hunter2", "01_load-HASH", "01_load"},
		{"cd /srv && python3 2024/load.py -n 5 -p hunter2", "load-HASH", "load.py in /srv"},
		{"python3 1.py glpat-hunter2-x_abcdefgh", "1-HASH", "1.py"},
		{"python3 1.py f81d4fae-hunter2-11d0", "1-HASH", "1.py"},
		{"python3 1.py 'hunter2!'", "1-HASH", "1.py"},
		{"python3 1.py --desc 'hunter2 x'", "1-HASH", "1.py"},
		{"python3 1.py backup-token", "1-HASH", "1.py"},
		{"python3 1.py $KNOWN", "1-HASH", "1.py"},
		{"bash 1.sh -c hunter2", "1-HASH", "1.sh"},
		{"sh -c 'python3 1.py hunter2'", "1-HASH", "1.py"},
		{"python3 1.py hunter2 (", "1-HASH", ""},
	} {
		line, findings := adoptedLine(t, "KNOWN=hunter2\n@daily "+c.command)

		wantKey := regexp.MustCompile("^" + strings.Replace(c.key, "HASH", "[0-9a-f]{8}", 1) + "$")
		if about := line.Flags.Last("about"); !wantKey.MatchString(line.Key) || about != c.about || showsToken(fmt.Sprint(findings)) {
			t.Errorf("%s: key %q, description %q, findings %v", c.command, line.Key, about, findings)
		}
	}
}

// The expected keys are those of release 1.11.1.
func TestAdoptStillNamesAJobAfterItsProgramOrTask(t *testing.T) {
	for command, key := range map[string]string{
		"python3 01_charge.py daily": "daily",
		"nice 01_wrap.sh report.py":  "report",
		"nice 01_wrap.sh ./report":   "report",
		"python3 01_x.py $TOKEN":     "job",
		"timeout -s 9 1h upload2":    "upload2",
		"sudo -s upload2":            "upload2",
		"bash -sc upload2":           "upload2",
		"env - upload2":              "upload2",
		"python3 -m upload2":         "upload2",
		"python3 -Ximporttime app2":  "app2",
		"flock /srv/01.sh upload2":   "upload2",
	} {
		if source, _ := Adopt("@daily "+command, options); !strings.Contains(source, "\n# lockrun: --key "+key+"\n") {
			t.Errorf("got\n%swant only the key %s", source, key)
		}
	}
}

func TestAdoptKeepsJobsWithOtherArgumentsApart(t *testing.T) {
	suppliers, _ := adoptedLine(t, "@daily python3 01_pay.py suppliers")
	staff, _ := adoptedLine(t, "@daily python3 01_pay.py staff")

	if suppliers.Key == staff.Key {
		t.Errorf("both jobs have the key %s", staff.Key)
	}
}

func TestAdoptKeepsAChosenDescriptionAndThatOfAChosenKey(t *testing.T) {
	for above, want := range map[string]string{
		"# lockrun: --about mine": "mine",
		"LOCKRUN_ABOUT=mine":      "",
		"# lockrun: --key mine":   "staff",
	} {
		if line, _ := adoptedLine(t, above+"\n@daily python3 01_pay.py staff"); line.Flags.Last("about") != want {
			t.Errorf("below %s: the description is %q", above, line.Flags.Last("about"))
		}
	}
}

func TestAdoptedDescriptionSurvivesAnotherAdoption(t *testing.T) {
	const plain = "@daily python3 01_load.py hunter2"
	source, _ := Adopt(plain, options)
	converted := mustWrap(t, source, bare())

	withoutComments := regexp.MustCompile(`(?m)^#.*\n`).ReplaceAllString(converted, "")
	for _, text := range []string{source, converted, withoutComments} {
		if line, _ := adoptedLine(t, text); line.Flags.Last("about") != "01_load.py" || showsToken(line.Key) {
			t.Errorf("%s\nkey %q, description %q", text, line.Key, line.Flags.Last("about"))
		}
	}

	// --apply must still refuse another job's key, but accept this job's earlier description.
	if changes, _ := Compare(plain, converted, bare()); !changes[0].Adopted || !changes[0].IsDescribedAs("hunter2") || changes[0].IsDescribedAs("other") {
		t.Errorf("got %+v", changes[0])
	}
}

func TestLongAdoptedLineLosesItsDescriptionFirst(t *testing.T) {
	// The two keys have the same length, so the lines must lose the same options.
	const hidden, shown = "python3 01_load.py hunter2", "python3 ./01_load-12345678"

	for length := 780; length < 900; length++ {
		padding := " " + strings.Repeat("x", length)
		source, findings := Adopt("@daily "+hidden+padding, options)
		other, want := Adopt("@daily "+shown+padding, options)
		if (source == "") != (other == "") || len(findings) != len(want) {
			t.Fatalf("%d bytes: got %v, want %v", length, findings, want)
		}
		if source == "" {
			return
		}

		converted := mustWrap(t, source, bare())
		again, _ := Adopt(converted, bare())
		if got := Check(converted, bare()); strings.Count(converted, "hunter2") != 1 || again != source || strings.Contains(fmt.Sprint(got), "--about") {
			t.Fatalf("%d bytes: got %v and\n%s%s", length, got, converted, again)
		}
	}
	t.Error("no line was too long")
}
