package testscripts

import (
	"fmt"
	"strings"
	"testing"

	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

const (
	outsideWarning = "lockrun: warning: this run of "
	pipelinesPage  = "docs/cron.md#pipelines"
)

// shellLine runs line as cron would, and waits for the shell to exit with any code.
func (h *host) shellLine(shell, line string) *run {
	h.t.Helper()
	sh := *h
	sh.binary = shell

	r := sh.start("-c", line)
	h.await(line+" exits", r.exited)
	return r
}

// skippingHost returns a host on which another run holds the key k.
func skippingHost(t *testing.T) *host {
	h := exampleHost(t).with("LOCKRUN_BACKEND_TIMEOUT=1m")
	h.program("job", "echo rows")
	for _, sink := range []string{"aws", "mail", "logger"} {
		h.program(sink, "cat >>"+sink+".input")
	}

	h.lockrun(0, "acquire", "--key", "k", "--ttl", "1h")
	return h
}

func TestSkipWarnsIfItsLineUsesTheOutput(t *testing.T) {
	t.Parallel()
	need(t, "bash", "dash")

	for line, parts := range map[string][]string{
		"lockrun -k k -- job | gzip >shop.gz":               {`empties "shop.gz"`, pipelinesPage},
		"lockrun -k k -- job >export.csv":                   {`empties "export.csv"`},
		"lockrun -k k -- job >$OUT":                         {`empties "$OUT"`},
		"lockrun -k k -- job | aws s3 cp - s3://b/$OUT":     {`runs "aws"`, pipelinesPage},
		"lockrun -k k -- job | aws --password hunter2 cp -": {`runs "aws"`, pipelinesPage},
	} {
		for _, shell := range []string{"dash", "bash"} {
			t.Run(shell+" "+line, func(t *testing.T) {
				t.Parallel()
				h := skippingHost(t).with("OUT=hunter2.csv")

				got := h.shellLine(shell, line).wantsMessage(outsideWarning, append(parts, "-c '...'")...).stderr()
				if strings.Contains(got, "hunter2") || strings.Contains(got, pipelinesPage) != strings.Contains(line, "|") {
					t.Errorf("the warning is %s", got)
				}

				h.with("LOCKRUN_HOLDER=web-2").shellLine(shell, line).silent()
			})
		}
	}
}

func TestEveryKindOfSkipWarnsOfItsLineOnce(t *testing.T) {
	t.Parallel()

	for name, test := range map[string]struct{ before, options string }{
		"done":       {"lockrun -k j --run-id 1 -- true", "--run-id 1"},
		"paused":     {"lockrun pause j", ""},
		"all paused": {"lockrun pause --all", ""},
		"drained":    {"lockrun -k j --holder web-1 -- true; lockrun pause --host web-1", "--holder web-1"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			h := skippingHost(t)
			h.bash(test.before).wants(0)

			line := "lockrun -k j " + test.options + " -- echo rows | gzip >export.gz"
			h.shellLine("sh", line).wantsMessage(outsideWarning, `"j"`, `"export.gz"`)
			h.shellLine("sh", line).silent()
		})
	}
}

func TestSkipStaysSilentAboutHarmlessLines(t *testing.T) {
	t.Parallel()
	need(t, "dash")
	h := skippingHost(t).with("LOG=app.log")

	lines := []string{
		"lockrun -k k -- job >>out.txt",
		"lockrun -k k -- job >app.log",
		"lockrun -k k -- job >$LOG",
		"lockrun -k k -- job >out.txt 2>&1",
		"lockrun -k k -- job 2>&1 | mail -E ops",
		"lockrun -k k -- job 2>/dev/stdout | mail ops",
		"lockrun -k k -- job 2>errors.txt",
		"lockrun -k k -- job | logger",
		"lockrun -k k -- job | grep x | tee -a out.txt",
		"lockrun -k k -- job | xargs -r rm",
		"lockrun -k k -- job && dump >f",
		"echo a | lockrun -k k -- job",
		"rows=$(lockrun -k k -- job)",
		"lockrun -k k -c 'job | gzip >f'",
		"lockrun -k k --quiet -- job >f",
		"lockrun acquire -k k --ttl 1m >token",
		"lockrun -k free -- job >f",
	}

	source := "# lockrun: --key k --wait 0 --standby 0\n* * * * * job | gzip >f\n"
	converted := h.bash(`printf %s "$1" | lockrun crontab | grep '^\*' | cut -d' ' -f6-`, source).wants(0).stdout()

	for _, line := range append(lines, converted) {
		h.shellLine("dash", line).silent()
	}
	for _, file := range []string{"out.txt", "errors.txt", "mail.input"} {
		if text := h.read(h.file(file)); text != "" {
			t.Errorf("%s has %q", file, text)
		}
	}

	// None of those lines has used up the month's warning.
	h.shellLine("dash", "lockrun -k k -- job >f").wantsMessage(outsideWarning)
}

func TestSkipPrintsOnlyItsMoreSpecificWarning(t *testing.T) {
	t.Parallel()
	need(t, "dash")
	h := skippingHost(t)
	h.lockrun(0, "--key", "j", "--run-id", "1", "--", "true")

	const line = "lockrun -k j --run-id 1 %s -- true >f"
	h.shellLine("dash", fmt.Sprintf(line, "--exit-code done=0")).wantsMessage("lockrun: warning: nothing ran", "--rerun")
	h.shellLine("dash", fmt.Sprintf(line, "")).wantsMessage(outsideWarning)
}

func TestSkipInCIStillSaysWhy(t *testing.T) {
	t.Parallel()

	got := skippingHost(t).with("CI=true").shellLine("sh", "lockrun -k k -- true | tee report.xml").stderr()
	if !strings.HasPrefix(got, `lockrun: skipped: "k" is held`) || !strings.Contains(got, outsideWarning) {
		t.Errorf("the log has %s", got)
	}
}

func TestCheckSendsAPipelineToTheSameSection(t *testing.T) {
	t.Parallel()
	h := exampleHost(t)

	for command, isPipeline := range map[string]bool{"dump | gzip >f": true, "dump | aws s3 cp - s3://b": true, "dump >f": false} {
		testutil.WriteFile(t, h.file("crontab.txt"), "@daily lockrun -b redis://redis.example -k k --schedule @daily -- "+command+"\n", 0o644)

		got := h.lockrun(1, "crontab", "--check", "crontab.txt").stdout()
		if !strings.Contains(got, "-c '...'") || strings.Contains(got, pipelinesPage) != isPipeline {
			t.Errorf("%s: %s", command, got)
		}
	}
}
