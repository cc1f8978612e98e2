package crontab

import (
	"strings"
	"testing"
)

const (
	shopDefaults = "# lockrun: defaults --prefix shop/ -b prod --timeout 1h\n"
	payCall      = "0 2 * * * lockrun -b prod --key shop/pay --attempts 1 --timeout 1h --schedule '0 2 * * *' "
	// refundLine draws no warning, so no remedy may change it.
	refundLine = "0 3 * * * lockrun -b prod --key refund --attempts 1 --schedule '0 3 * * *' -- refund\n"
)

// Each remedy is followed until no warning remains.
func TestRemediesForConvertedLinesKeepKeysAndOptions(t *testing.T) {
	type step struct {
		advice string
		follow func(string) string
	}
	replacing := func(oldNew ...string) func(string) string { return strings.NewReplacer(oldNew...).Replace }
	adopt := step{"lockrun crontab --adopt", func(text string) string {
		source, _ := Adopt(text, withoutFlags())
		return source
	}}
	const inBoth = `keep the key with --key pay in the job's "# lockrun:" comment, and write each option that the job needs both there and`

	for name, c := range map[string]struct {
		lines string
		steps []step
	}{
		"an option that the defaults lack": {payCall + "-c pay\n", []step{adopt}},
		"a new directive, with which --adopt leaves the line unchanged": {"# lockrun: --ttl 5m\n" + payCall + "-c pay\n",
			[]step{{inBoth, replacing("--ttl 5m", "--key pay --ttl 5m --attempts 1", "-c pay", "--ttl 5m -c pay")}}},
		"a new prefix": {"# lockrun: defaults --prefix eu/\n# lockrun: --key pay --attempts 1\n" + payCall + "-c pay\n",
			[]step{{"keep the key with --key shop/pay --prefix '' in", replacing("--key pay", "--key shop/pay --prefix ''")}}},
		"a quoted directive": {payCall + "-c 'pay # lockrun: --attempts 1'\n",
			[]step{{"move it to a line of its own above the job", replacing(payCall, "# lockrun: --attempts 1\n"+payCall, "'pay # lockrun: --attempts 1'", "pay")}}},
		"skip above another line": {payCall + "-c pay\n# lockrun: skip\n@daily lockrun -k tidy --schedule @daily -c tidy\n",
			[]step{{"on this line only", replacing("lockrun -k tidy --schedule @daily -c ", "")}, adopt}},
	} {
		t.Run(name, func(t *testing.T) {
			text := shopDefaults + c.lines + refundLine
			for _, s := range c.steps {
				advice, _ := adviceFor(text, withoutFlags())
				if !strings.Contains(advice, s.advice) || strings.Contains(advice, "--undo") {
					t.Fatalf("%sgot  %swant %s", text, advice, s.advice)
				}
				text = s.follow(text)
			}

			converted, findings := Wrap(text, withoutFlags())
			if findings = append(findings, Check(converted, withoutFlags())...); len(findings) > 0 {
				t.Errorf("%sfollows the advice, but draws %v", text, findings)
			}

			pay := plansOf(converted, withoutFlags())[0]
			if pay.key() != "shop/pay" || pay.flags.Last("attempts") != "1" || !strings.HasSuffix(converted, refundLine) {
				t.Errorf("a payment has lost its key or --attempts 1:\n%s", converted)
			}
		})
	}
}

func TestUndoWarnsOfLostKeysAndOptions(t *testing.T) {
	const (
		both     = "would change its key, and drop options such as --attempts"
		attempts = "would drop its --attempts"
	)

	for text, want := range map[string]string{
		shopDefaults + payCall + "-c pay":                               both,
		shopDefaults + refundLine:                                       both,
		shopDefaults + "# lockrun: --key pay\n" + payCall + "-c pay":    attempts,
		shopDefaults + "# lockrun: --key pay\n" + payCall + "-- pay":    attempts,
		mustWrap(t, "@daily pay", optionsWith(t, "--attempts", "1")):    attempts,
		mustWrap(t, "@daily pay # lockrun: -k k --attempts 1", options): "",
		mustWrap(t, "@daily a", optionsWith(t, "--timeout", "1h")):      "",
	} {
		_, findings := Undo(text, withoutFlags())
		got := strings.Join(warningsIn(findings), "\n")

		advisesAdopt := strings.HasSuffix(got, "use --adopt instead of --undo")
		if !strings.Contains(got, want) || advisesAdopt != (want != "") || len(findings) != min(len(want), 1) || strings.Contains(got, "--key") {
			t.Errorf("%s\ngot  %s\nwant %s", text, got, want)
		}
	}
}
