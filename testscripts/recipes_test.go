package testscripts

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

// recipeHost returns a host with a store named prod.
func recipeHost(t *testing.T) *host {
	need(t, "bash")
	h := newHost(t, "prod", "")
	testutil.WriteFile(t, h.file("config.toml"), "holder = 'web-1'\nbackend_timeout = '30s'\nhook_timeout = '50s'\n"+
		"[backends.prod]\nurl = 'sqlite://"+h.file("prod.db")+"'\n", 0o600)
	return h.with("LOCKRUN_CONFIG=" + h.file("config.toml"))
}

// wantLog checks the contents of the file "log", and empties it.
func (h *host) wantLog(want string) {
	h.t.Helper()
	if got := h.read(h.file("log")); got != want {
		h.t.Errorf("the log is %q, want %q", got, want)
	}
	h.touch("log")
}

// manualHook returns the manual's hook command for an example script. Its configuration files are
// in the working directory.
func manualHook(t *testing.T, script string) string {
	t.Helper()
	found := regexp.MustCompile(`(?m)^problem = "(\S+/` + script + ` .*)"`).FindStringSubmatch(readRepo(t, "docs/monitoring.md"))
	if found == nil {
		t.Fatalf("docs/monitoring.md has no hook that runs %s", script)
	}
	return strings.NewReplacer("/usr/share/doc/lockrun", repo, "/etc/lockrun/", "").Replace(found[1])
}

// migrationBlocks returns the manual's entrypoint for a migration tool, its entrypoint for a plain
// script, and its command to forget a version.
func migrationBlocks(t *testing.T) (tool, script, forget string) {
	blocks := manualBlocks(t, "docs/choosing.md", "A database migration at startup", 3)
	entrypoint := func(block string) string { return "set +e\n" + block + "echo serving >>log" }

	return entrypoint(blocks[0]), entrypoint(blocks[1]), blocks[2]
}

func TestRecipeMigrationTool(t *testing.T) {
	t.Parallel()
	entrypoint, _, _ := migrationBlocks(t)
	h := recipeHost(t).with("VERSION=latest")
	h.program("manage.py", `set -e
mkdir running
trap 'rmdir running' EXIT
test ! -e database-down
if test -e pending; then
	until lockrun status --json migrate | grep -q '"waiters":2'; do sleep 0.05; done
	rm pending
	echo migrated >>log
fi`)

	// A failure starts no application, and does not block the next start.
	h.touch("log")
	h.touch("database-down")
	h.bash(entrypoint).wants(1)
	h.wantLog("")
	h.bash("rm database-down").wants(0)

	// Both deployments have the same version, and each brings a new migration.
	for range 2 {
		h.touch("pending")
		for _, r := range []*run{h.bash(entrypoint), h.bash(entrypoint), h.bash(entrypoint)} {
			r.wants(0).silent()
		}
		h.wantLog("migrated\nserving\nserving\nserving\n")
	}
}

func TestRecipeMigrationScript(t *testing.T) {
	t.Parallel()
	_, entrypoint, forget := migrationBlocks(t)
	h := recipeHost(t).with("VERSION=v1")
	h.program("migrate", `until test "$ALONE" || lockrun status --json migrate | grep -q '"waiters":2'; do sleep 0.05; done
echo migrated >>log; test -e fixed`)

	startReplicas := func(code int) {
		for _, r := range []*run{h.bash(entrypoint), h.bash(entrypoint), h.bash(entrypoint)} {
			if r.wants(code); code == 0 {
				r.silent()
			}
		}
	}
	startReplicas(1)
	h.wantLog("migrated\n")

	h.touch("fixed")
	h.with("ALONE=true").bash(strings.Replace(entrypoint, "--attempts 1", "--attempts 2", 1)).wants(0)
	h.wantLog("migrated\nserving\n")

	// A repeated version skips the script, as the manual warns, and a new version runs it.
	h.bash(entrypoint).wants(0).silent()
	h.wantLog("serving\n")
	h.with("ALONE=true", "VERSION=v2").bash(entrypoint).wants(0).silent()
	h.wantLog("migrated\nserving\n")

	h.bash(forget).wants(0)
	startReplicas(0)
	h.wantLog("migrated\nserving\nserving\nserving\n")

	// The script's own exit code 76 is a failure, although lockrun uses that code for "done".
	h.program("migrate", "exit 76")
	h.with("VERSION=v3").bash(entrypoint).wants(1)
	h.wantLog("")
}

func TestRecipeFrameworkScheduler(t *testing.T) {
	t.Parallel()
	source := recipeDefaults + manualBlocks(t, "docs/choosing.md", "A framework's own scheduler", 1)[0]
	h := recipeHost(t)
	h.touch("log")
	h.program("php", `echo "$LOCKRUN_RUN_ID" >>~/log; until test -e ~/go; do sleep 0.05; done`)
	converted := h.bash(`mkdir app; printf %s "$1" | lockrun crontab`, source).wants(0).stdout()
	line := regexp.MustCompile(`(?m)^(?:\* ){5}(.*)`).FindStringSubmatch(converted)[1]

	// Each tick is started twice, as by two hosts, while the earlier ticks are still running.
	var runs []*run
	var want string
	first := time.Now().UTC().Truncate(time.Minute).Add(-2 * time.Minute)
	for i := range 3 {
		tick := first.Add(time.Duration(i) * time.Minute).Format(time.RFC3339)
		atTick := strings.Replace(line, " --key ", " --run-id "+tick+" --key ", 1)
		runs = append(runs, h.bash(atTick), h.bash(atTick))
		want += tick + "\n"
		h.await(tick+" starts", func() bool { return strings.Contains(h.read(h.file("log")), tick) })
	}
	h.touch("go")
	h.await("all runs exit", func() bool { return !slices.ContainsFunc(runs, func(r *run) bool { return !r.exited() }) })
	h.wantLog(want)
}

func TestRecipeSuccessfulExitCode(t *testing.T) {
	t.Parallel()
	line := manualBlocks(t, "docs/choosing.md", "A non-zero exit code that means success", 1)[0]
	h := recipeHost(t).with("LOCKRUN_LOCK_DELAY=5m")
	for _, c := range []struct {
		rsync string
		want  int
	}{{"exit 0", 0}, {"exit 24", 0}, {"exit 23", 23}, {"kill -9 $$", 137}, {"exit 0", 75}} {
		h.program("rsync", c.rsync)
		h.bash(line).wants(c.want)
	}

	_, mapping, _ := strings.Cut(strings.TrimSpace(line), " || ")
	h.lockrun(64, "--key", "mirror", "--exit-code", "24=0", "--", "rsync").wantsMessage("lockrun: ", "-c 'COMMAND || "+mapping)
	h.lockrun(64, "--key", "mirror", "--exit-code", "75=0", "--", "rsync").wantsMessage("lockrun: ", "use skipped=0")
}

func TestRecipeLockPerHost(t *testing.T) {
	t.Parallel()
	line := manualBlocks(t, "docs/choosing.md", "One lock per host", 1)[0]
	h := recipeHost(t)
	h.program("hostname", "echo $NAME")
	h.program("job", "true")

	h.hold("tidy-web-1", 0)
	h.with("NAME=web-1").bash(line).wants(75)
	h.with("NAME=web-2").bash(line).wants(0)
}

func TestRecipeAlertAfterFailures(t *testing.T) {
	t.Parallel()
	h := recipeHost(t)
	h.touch("log")
	h.program("alert", `grep -o '"failures":[a-z0-9]*' >>log`)
	h = h.with("SENDMAIL=alert")
	hook := manualHook(t, "after-failures.sh")
	line := "lockrun --key sync --hook 'problem=" + hook + "' --hook 'recovered=" + hook + "' "

	for _, c := range []struct {
		args     string
		code     int
		failures string // in the alert, or "" for no alert
	}{
		{"-- false", 1, ""}, {"-- false", 1, ""}, {"-- false", 1, "3"}, {"-- false", 1, "4"}, {"-- true", 0, "0"},
		{"-- false", 1, ""}, {"--timeout 50ms -- sleep 60", 124, "2"},
		{"-b sqlite://" + h.file("alert") + " -- true", 69, "null"}, // not a database
	} {
		h.bash(line + c.args).wants(c.code)
		if c.failures == "" {
			h.wantLog("")
		} else {
			h.wantLog(`"failures":` + c.failures + "\n")
		}
	}
	h.bash(strings.Replace(hook, " 3 ", " three ", 1)).wants(64).wantsMessage("usage: ")
}

func TestRecipeGroupBot(t *testing.T) {
	t.Parallel()
	need(t, "curl")
	const message = `"lockrun: 对账 \"%s\" \u2039at\u203a failed on web-1, run 7, exit code 1"`

	for _, c := range []struct{ service, request, status string }{
		{"dingtalk", `{"msgtype":"text","text":{"content":` + message + `}}`, "errcode"},
		{"wecom", `{"msgtype":"text","text":{"content":` + message + `}}`, "errcode"},
		{"feishu", `{"msg_type":"text","content":{"text":` + message + `}}`, "code"},
	} {
		bot := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if body, err := io.ReadAll(r.Body); err != nil || string(body) != c.request {
				t.Errorf("%s received %s, %v", c.service, body, err)
			}
			fmt.Fprintf(w, `{%q:%s,"msg":"details"}`, c.status, r.URL.Query().Get("status"))
		}))
		t.Cleanup(bot.Close)

		h := recipeHost(t)
		h.secret = "s3cret"
		fail := func(status string) *run {
			testutil.WriteFile(t, h.file("bot.url"), bot.URL+"/s3cret?status="+status+"\n", 0o600)
			hook := "problem=" + strings.Replace(manualHook(t, "group-bot.sh"), "dingtalk", c.service, 1)
			return h.lockrun(1, "--key", `对账 "%s" <at>`, "--run-id", "7", "--hook", hook, "--", "false")
		}
		fail("0").silent()
		if stderr := fail("310000").stderr(); !strings.Contains(stderr, "310000") || !strings.Contains(stderr, "lockrun: warning: ") {
			t.Errorf("a message that %s rejected with HTTP 200 is reported as %q", c.service, stderr)
		}
	}
}

// The manual's query for the past day's problems must include a hung job that was stopped, and the
// tick that it blocked.
func TestRecipeRecentProblems(t *testing.T) {
	t.Parallel()
	query := regexp.MustCompile(`(?m)^lockrun history .*--since 1d.*`).FindString(readRepo(t, "docs/operating.md"))
	h := recipeHost(t)
	hung := h.hold("sync", 0, "--run-id", "1", "--heartbeat", "200ms")
	h.lockrun(75, "--key", "sync", "--run-id", "2", "--", "true")
	h.lockrun(0, "stop", "sync")
	hung.wants(80)

	if rows := h.bash(query).wants(0).stdout(); !strings.Contains(rows, " skipped ") || !strings.Contains(rows, " stopped ") {
		t.Errorf("%s lists:\n%s", query, rows)
	}
}

// A later success must not hide an interrupted payment from someone who relies on an example hook
// or the Nagios plugin.
func TestExamplesReportInterruptedPayment(t *testing.T) {
	t.Parallel()
	h := recipeHost(t).with("SENDMAIL=alert")
	h.program("alert", "cat >>log")

	payment := &holding{key: "pay", run: h.startWith(startAdopted, "--key", "pay", "--run-id", "monday", "--attempts", "1",
		"--", "sh", "-c", holdScript, "job", "pay", "0")}
	payment.awaitJob()
	testutil.Check(t, syscall.Kill(int(h.status("pay")["pid"].(float64)), syscall.SIGKILL))
	h.lockrun(0, "--key", "pay", "--run-id", "tuesday", "--attempts", "1", "--wait", "50s",
		"--hook", "recovered="+repo+"/examples/hooks/mail.sh ops@example.com",
		"--hook", "problem="+repo+"/examples/hooks/mail.sh ops@example.com", "--", "true")

	if mail := h.read(h.file("log")); !regexp.MustCompile(`pay crashed on web-1, run monday.*may be incomplete`).MatchString(mail) {
		t.Errorf("the mail is:\n%s", mail)
	}
	if mail := h.read(h.file("log")); !regexp.MustCompile(`pay recovered on web-1, run tuesday.*does not resolve`).MatchString(mail) {
		t.Errorf("the recovery mail does not mention earlier runs:\n%s", mail)
	}
	nagios := repo + "/examples/nagios.sh"
	if out := h.bash(nagios).wants(1).stdout(); !strings.HasPrefix(out, "WARNING: pay ") {
		t.Errorf("the plugin printed %q", out)
	}
	h.lockrun(0, "done", "pay", "--run-id", "monday")
	h.bash(nagios).wants(0)
}
