package crontab

import (
	"slices"
	"strings"
	"testing"
)

func TestLongLineLosesItsDescriptionFirstAndNothingElseInSilence(t *testing.T) {
	const defaults = "# lockrun: defaults -b prod --prefix shop/ --ttl 10m --standby 30s --live-output\n"

	var stages []string
	for length := 760; ; length += 3 {
		source := defaults + "@daily ./generate-the-report " + strings.Repeat("x", length) + " >>/j.log 2>&1 # lockrun: -k a"
		text, applied := Wrap(source, bare())
		if text == "" {
			if len(applied) != 1 || !strings.Contains(applied[0].Text, "keep its key and redirections") {
				t.Errorf("the line is refused with %v", applied)
			}
			break
		}
		if _, command := cutTimes(strings.Split(text, "\n")[1]); len(command) > maxCommand {
			t.Fatalf("the command has %d bytes", len(command))
		}

		stage := ""
		for _, addition := range []string{"--about", "' >>/j.log", "--wait"} {
			if strings.Contains(text, addition) {
				stage += addition + ";"
			}
		}
		stages = append(stages, stage)

		want := map[string]string{"--wait;": `omits ">>/j.log"`, "": `omits "--wait 30s >>/j.log"`}[stage]
		_, adopted := Adopt(source, bare())
		_, accepted := Wrap(strings.Replace(source, "@daily", "# lockrun: ok\n@daily", 1), bare())
		_, again := Wrap(text, bare())

		for mode, findings := range map[string][]Finding{"apply": applied, "adopt": adopted, "ok": accepted, "again": again, "check": Check(text, bare())} {
			if got := strings.Join(warningsIn(findings), "\n"); (got == "") != (want == "") || !strings.Contains(got, want) {
				t.Fatalf("%s, %d bytes with %q: got %q, want %q", mode, length, stage, got, want)
			}
		}
	}

	if got, want := slices.Compact(stages), []string{"--about;' >>/j.log;--wait;", "' >>/j.log;--wait;", "--wait;", ""}; !slices.Equal(got, want) {
		t.Errorf("longer lines keep %q, want %q", got, want)
	}
}
