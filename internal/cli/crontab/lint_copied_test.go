package crontab

import (
	"strings"
	"testing"
)

// copiedKeyLines expands the abbreviations in the crontabs below.
var copiedKeyLines = strings.NewReplacer(" RUN", " lockrun -b prod -k k --schedule @daily", "NOSTORE", "lockrun -k k --schedule @daily",
	"AT ", "lockrun -b prod -k k --schedule ")

const copiedKeyWarning = "has the same key, store and tick"

func TestCopiedKeyWarns(t *testing.T) {
	for _, text := range []string{
		"@daily RUN -- a\n@daily RUN -- b",
		"@daily RUN -- a\nMAILTO=ops\n@daily RUN -- a --full >>log 2>&1",
		"@daily RUN -- a\n@daily RUN -c b",
		"@daily RUN -- a\n@daily b # lockrun: -b prod -k k",
		"@daily RUN -- a%one\n@daily RUN -- a%two",
		"@daily RUN -- a\n@daily /usr/bin/lockrun run --backend=prod --key='k' --schedule @daily -- b",
		"@daily cd one && RUN -- a\n@daily cd two && RUN -- a",
		"@daily . ./env; nice RUN -- a\n@daily . ./env; nice RUN -- b",
		"LOCKRUN_BACKEND=prod\n@daily NOSTORE -- a\n@daily RUN -- b",
		"@daily RUN -- a\n0 * * * * AT '0 * * * *' -- b",
		"CRON_TZ=UTC\n0 0 * * * AT 'CRON_TZ=UTC 0 0 * * *' -- a\nCRON_TZ=Asia/Tokyo\n0 9 * * * AT 'CRON_TZ=Asia/Tokyo 0 9 * * *' -- b",

		// The second job gets its turn, but its tick has succeeded by then.
		"@daily RUN --wait 1h -- a\n@daily RUN --wait 1h -- b",
		"@daily RUN --slots 2 -- a\n@daily RUN --slots 2 -- b",

		// With --catch-up, a line runs the ticks of its --schedule whenever cron starts it.
		"@daily RUN --catch-up 7d -- a\n@daily RUN --catch-up 7d -- b",
		"@daily RUN -- a\n30 * * * * RUN --catch-up 7d -- b",
	} {
		text = copiedKeyLines.Replace(text)
		converted, applied := Wrap(text, withoutFlags())

		for _, findings := range [][]Finding{applied, Check(converted, withoutFlags())} {
			if !strings.Contains(strings.Join(warningsIn(findings), "\n"), copiedKeyWarning) || len(withoutWarnings(findings)) > 0 {
				t.Errorf("%s\ngot %v", text, findings)
			}
		}
	}
}

// lockrun rejects --attempts 1 with --retries, so such advice would stop both jobs.
func TestCopiedKeyAdviceSuitsRetries(t *testing.T) {
	text := copiedKeyLines.Replace("@daily RUN --retries 2 -- a\n@daily RUN --retries 2 -- b")

	got := strings.Join(warningsIn(Check(text, withoutFlags())), "\n")
	if !strings.Contains(got, copiedKeyWarning) || strings.Contains(got, "--attempts") {
		t.Errorf("got %q", got)
	}
}

func TestHarmlessSharedKeyDoesNotWarn(t *testing.T) {
	for _, text := range []string{
		// The lines are one job, or the user has accepted them.
		"@daily RUN -- a 1\n@daily RUN -- a  '1'",
		"@daily RUN -- a 1\n@daily RUN -c 'a  \"1\"'",
		"@daily cd one && RUN -- a\n@daily RUN -c 'cd one && a'",
		"@daily RUN -- a\n@daily RUN -- b # lockrun: ok",
		"@daily RUN -- a\n@daily RUN -- b # lockrun: skip",

		// The stores may differ.
		"@daily RUN -- a\n@daily NOSTORE -b test -- b",
		"@daily NOSTORE -b redis://h?prefix=a -- a\n@daily NOSTORE -b redis://h?prefix=b -- b",
		"@daily NOSTORE -b $A -- a\n@daily NOSTORE -b $B -- b",
		"@daily RUN --config /a.toml -- a\n@daily RUN --config /b.toml -- b",
		"@daily RUN --config $A -- a\n@daily RUN --config $B -- b",
		"@daily cd one && RUN --config c.toml -- a\n@daily cd two && RUN --config c.toml -- b",
		"@daily cd one && NOSTORE -b sqlite://l.db -- a\n@daily cd two && NOSTORE -b sqlite://l.db -- b",
		"@daily cd one && . ./env && NOSTORE -- a\n@daily cd two && . ./env && NOSTORE -- b",
		"LOCKRUN_BACKEND=prod\n@daily NOSTORE -- a\nLOCKRUN_BACKEND=test\n@daily NOSTORE -- b",
		"@daily RUN -- a\nLOCKRUN_CONFIG=/b.toml\n@daily RUN -- b",
		"@daily RUN -- a\nKUBECONFIG=/b\n@daily RUN -- b",
		"@daily RUN -- a\n@daily HOME=/b RUN -- b",
		"@daily shop RUN -- a\n@daily wiki RUN -- b",
		"@daily sudo -u shop RUN -- a\n@daily sudo -u wiki RUN -- b",
		"@daily ssh one RUN -- a\n@daily ssh two RUN -- b",
		"@daily docker run app NOSTORE -- a\n@daily docker run app NOSTORE -- b",

		// The keys may differ.
		"@daily lockrun -k $A --schedule @daily -- a\n@daily lockrun -k $B --schedule @daily -- b",
		"K=k\n@daily lockrun -k $K --schedule @daily -- a\n@daily lockrun -k $K --schedule @daily -- b",
		"@daily RUN -- a\n@daily b # lockrun: -b prod -k k --prefix shop/",
		"@daily RUN $A -- a\n@daily RUN $B -- b",

		// The run ids differ, or a success does not prevent the other run.
		"@daily lockrun -b prod -k k --wait 1h -- a\n@daily lockrun -b prod -k k --wait 1h -- b",
		"@daily RUN --wait 1h -- a\n@daily lockrun -b prod -k k --wait 1h -- b",
		"@daily RUN --wait 1h --run-id $(today) -- a\n@daily RUN --wait 1h --run-id $(yesterday) -- b",
		"@daily LOCKRUN_RUN_ID=$(next) RUN -- a\n@daily LOCKRUN_RUN_ID=$(next) RUN -- b",
		"@daily RUN --wait 1h --rerun -- a\n@daily RUN --wait 1h --rerun -- b",
		"0 2 * * 0 AT '0 2 * * 0' -- a\n0 2 * * 1-6 AT '0 2 * * 1-6' -- b",
		"0 2 * * * AT @hourly -- a\n0 3 * * * AT @hourly -- b",
		"CRON_TZ=UTC\n@daily AT 'CRON_TZ=UTC @daily' -- a\nCRON_TZ=Asia/Tokyo\n@daily AT 'CRON_TZ=Asia/Tokyo @daily' -- b",
		"TZ=UTC\n@daily RUN -- a\nTZ=Asia/Tokyo\n@daily RUN -- b",

		// Only one of the commands is meant to run.
		"@daily [ $(hostname) = one ] && RUN -- a\n@daily [ $(hostname) = two ] && RUN -- b",
		"@daily test -e full && RUN -- a\n@daily test -e full || RUN -- b",
		"@daily RUN -- a\n@daily sleep 600; RUN -- b",
	} {
		o := withoutFlags()
		o.System = strings.HasPrefix(text, "@daily shop ")
		converted, findings := Wrap(copiedKeyLines.Replace(text), o)

		if got := warningsIn(append(findings, Check(converted, o)...)); converted == "" || strings.Contains(strings.Join(got, "\n"), copiedKeyWarning) {
			t.Errorf("%s\ngot %q", text, got)
		}
	}
}
