package testscripts

import (
	"strings"
	"testing"
	"time"
)

func TestPauseNamesTheRunThatEnclosesIt(t *testing.T) {
	t.Parallel()

	for selection, enclosed := range map[string]bool{
		"--all": true, "deploy": true, "--host web-1": true,
		"other": false, "--host web-2": false,
	} {
		t.Run(selection, func(t *testing.T) {
			t.Parallel()
			h := exampleHost(t).with("LOCKRUN_BACKEND_TIMEOUT=1m", "LOCKRUN_HOLDER=web-1")
			h.lockrun(0, "acquire", "--key", "other", "--ttl", "1h", "--holder", "web-2")
			h.lockrun(0, "acquire", "--key", "deploy", "--slots", "2", "--ttl", "1h", "--holder", "web-2")

			start := time.Now()
			r := h.lockrun(1, "--key", "deploy", "--slots", "2", "-c", "lockrun pause --wait 500ms "+selection)

			got := r.stderr()
			if strings.Contains(got, `the run of "deploy" encloses this command`) != enclosed || strings.Contains(got, "wait longer") == enclosed {
				t.Errorf("pause printed %s", got)
			}
			if took := r.ended.Sub(start); took < 500*time.Millisecond {
				t.Errorf("pause gave up after %v", took)
			}
		})
	}
}

// A job may hand "pause --wait && reboot" to another process, which inherits the job's environment.
func TestPauseOutlastsTheRunThatStartedIt(t *testing.T) {
	t.Parallel()
	h := exampleHost(t).with("LOCKRUN_BACKEND_TIMEOUT=1m", "LOCKRUN_HOLDER=web-1")

	job := h.hold("patch", 0)
	inherited := strings.Split(strings.TrimSuffix(procFile(job.pid, "environ"), "\x00"), "\x00")

	pause := h.with(inherited...).start("pause", "--host", "web-1", "--wait", "10m", "--verbose")
	h.await("pause waits", func() bool { return strings.Contains(pause.stderr(), `waiting for "patch"`) })

	job.release().wants(0)
	pause.wants(0)
}
