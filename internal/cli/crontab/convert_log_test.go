package crontab

import (
	"strings"
	"testing"
)

func TestLiveOutputGetsTheJobsLog(t *testing.T) {
	for text, want := range map[string]string{
		"@daily a >>a.log 2>&1":           "'a >>a.log 2>&1' >>a.log",
		"@daily cd d && a >>~/a.log 2>&1": "'cd d && a >>~/a.log 2>&1' >>~/a.log",
		"MAILTO=\n@daily a >>a.log 2>&1":  "'a >>a.log 2>&1' 2>>a.log",

		// Cron still has to mail stdout.
		"@daily a 2>>a.log":        "'a 2>>a.log'",
		"@daily a 2>&1 >>a.log":    "'a 2>&1 >>a.log'",
		"@daily b; a >>a.log 2>&1": "'b; a >>a.log 2>&1'",
	} {
		source := "LOCKRUN_LIVE_OUTPUT=true\n" + text + "\n"

		converted, _ := Wrap(source, options)
		if !strings.HasSuffix(converted, " -c "+want+"\n") {
			t.Errorf("%q becomes %q", text, converted)
		}
		if undone, _ := Undo(converted, options); undone != source {
			t.Errorf("%q is undone to %q", text, undone)
		}
	}
}

func TestUndoKeepsAUsersRedirection(t *testing.T) {
	undone, _ := Undo("@daily lockrun -k k --schedule @daily -c 'wc a.log' >>a.log\n", options)
	if !strings.HasSuffix(undone, " >>a.log\n") {
		t.Errorf("got %q", undone)
	}
}
