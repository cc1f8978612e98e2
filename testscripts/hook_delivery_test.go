package testscripts

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
	"github.com/lockrun/lockrun/internal/testkit/tier"
)

// hookShell runs the example hooks under one shell.
type hookShell struct {
	*host
	shell string
}

// hookPrelude runs the hook $0 on a simulated clock, which is the file "clock". Each request takes
// $LATENCY seconds, and the file "deadline" receives the time at which it would have timed out.
// The prelude also replaces BusyBox's logger, which can write only to the host's /dev/log.
const hookPrelude = `echo 0 >clock
date() { cat clock; }
sleep() { now=$(cat clock); echo $((now + $1)) >clock; }
curl() {
	echo $(($(date) + $(echo "$*" | sed 's/.*--max-time //; s/ .*//'))) >deadline
	sleep "${LATENCY:-0}"
	command curl "$@"
}
logger() { "$LOGGER" "$@"; }
. "$0"`

// run passes rec to an example hook, and returns the hook's combined output.
func (s hookShell) run(rec backends.Record, script string, args ...string) (string, error) {
	record, err := json.Marshal(rec)
	testutil.Check(s.t, err)

	hook := s.command(s.shell, append([]string{"-c", hookPrelude, filepath.Join(repo, "examples/hooks", script)}, args...)...)
	hook.Stdin = bytes.NewReader(record)

	output, err := hook.CombinedOutput()
	return string(output), err
}

func (s hookShell) mustRun(rec backends.Record, script string, args ...string) {
	s.t.Helper()
	if output, err := s.run(rec, script, args...); err != nil || output != "" {
		s.t.Fatalf("%s %s printed %q, %v", script, args, output, err)
	}
}

// webhook starts a server, and returns the name of a file that contains its URL.
func (s hookShell) webhook(handler http.HandlerFunc) string {
	server := httptest.NewServer(handler)
	s.t.Cleanup(server.Close)
	testutil.WriteFile(s.t, s.file("url"), server.URL+"\n", 0o600)
	return s.file("url")
}

func TestHooksDeliverUnderDash(t *testing.T) {
	t.Parallel()
	need(t, "dash")
	testDelivery(exampleHost(t), "dash")
}

func TestHooksDeliverUnderBusyBox(t *testing.T) {
	tier.Only(t, tier.Tools)
	t.Parallel()
	need(t, "busybox")
	busybox, err := exec.LookPath("busybox")
	testutil.Check(t, err)

	h := exampleHost(t)
	for applet := range strings.FieldsSeq("sh awk cat dirname grep head od sed tr") {
		testutil.Check(t, os.Symlink(busybox, h.file(applet)))
	}
	testDelivery(h, h.file("sh"))
}

const lastLine = `ValueError: <order id="7"> & 订单 in C:\new\u003e 100%s $(false)`

// testDelivery sends realistic failures through every example hook.
func testDelivery(h *host, shell string) {
	need(h.t, "curl", "logger")
	logger, err := exec.LookPath("logger")
	testutil.Check(h.t, err)
	h = h.with("LOCKRUN_EVENT=problem", "LOGGER="+logger, "SENDMAIL="+h.program("mailbox", "cat >mail"))

	// fill repeats text up to the limit of --keep-output.
	fill := func(text string) string { return strings.Repeat(text, 64<<10/len(text)) }

	for name, c := range map[string]struct{ output, reason, inMail string }{
		"a traceback":     {output: fill("  File \"shop.py\", line 7\n\tpay()\n"), inMail: "line 7\n    \tpay()\n"},
		"JSON logs":       {output: fill(`{"key":"other","reason":"a\nb","output":"x"}` + "\n"), inMail: `"reason":"a\nb"`},
		"a long line":     {output: fill("备份😀x"), inMail: "备份😀x"},
		"colours":         {output: fill("\x1b[1;31mred\x1b(B\x1b[m \x1b[38:5:2mgreen\x1b[0m\r\n"), inMail: "    red green\n    red"},
		"invalid bytes":   {output: fill("\xff\x00\xe5\xa4\r"), inMail: "\ufffd\\u0000"},
		"lone dots":       {output: ".\n" + strings.Repeat(".", 987), reason: "a\n.\nb"},
		"a proxy's page":  {reason: strings.Repeat("<p class=\"x\">服务不可用😀</p>\n", 100)},
		"literal escapes": {reason: `a \u003e b \\u003c \u0026`},
	} {
		rec := backends.Record{Key: strings.Repeat("对账", 42), Holder: "web-1", Outcome: backends.Failed, Reason: c.reason, Output: c.output + "\n" + lastLine + "\n"}

		// The subtests share the host's files, so they run sequentially.
		h.sub(name, func(h *host) {
			s := hookShell{h, shell}
			s.wantMail(rec, c.inMail)
			s.wantChats(rec)
			s.wantSyslog(rec)
		})
	}

	hookShell{h, shell}.wantTextAsTyped()
	hookShell{h, shell}.wantRetries()
	hookShell{h, shell}.wantRedirectsToFail()
}

// wantTextAsTyped checks that a mail's subject and a syslog message have no JSON escapes, and that
// a line break starts neither a header nor a second message.
func (s hookShell) wantTextAsTyped() {
	rec := backends.Record{Key: "R&D", Holder: "web-1", Outcome: backends.Failed, Reason: lastLine + "\nTo: a@example.com\r\nb\rc\x00"}
	want := "lockrun: R&D failed on web-1 (" + lastLine + ` To: a@example.com b c\u0000)`

	s.mustRun(rec, "mail.sh", "ops@example.com")
	if got := subjectOfHookMail(s.t, s.read(s.file("mail"))); got != want {
		s.t.Errorf("the subject is %q, want %q", got, want)
	}

	hookShell{s.with("LOGGER=" + s.program("logfile", "cat >logged")), s.shell}.mustRun(rec, "syslog.sh")
	if got := s.read(s.file("logged")); got != want+"\n" {
		s.t.Errorf("logged %q, want %q", got, want)
	}
}

func (s hookShell) wantMail(rec backends.Record, part string) {
	s.mustRun(rec, "mail.sh", "ops@example.com")
	mail := s.read(s.file("mail"))
	subjectOfHookMail(s.t, mail)

	// RFC 5322 limits a line to 998 bytes, and dma ends a message at a lone dot.
	for line := range strings.SplitSeq(mail, "\n") {
		if len(line) > 998 || line == "." || !utf8.ValidString(line) || strings.ContainsAny(line, "\x00\r\x1b") {
			s.t.Errorf("the mail has an invalid line of %d bytes: %.80q", len(line), line)
		}
	}
	for _, want := range []string{part, "\n    " + lastLine + "\n"} {
		if !strings.Contains(mail, want) {
			s.t.Errorf("the mail lacks %q", want)
		}
	}

	rec.Output = ""
	record, err := json.Marshal(rec)
	testutil.Check(s.t, err)
	if !strings.HasSuffix(strings.ReplaceAll(mail, "\n", ""), string(record)) {
		s.t.Error("the mail does not end with the record")
	}
}

func (s hookShell) wantChats(rec backends.Record) {
	want := "lockrun: " + rec.Key + " failed on web-1"
	if rec.Reason != "" {
		want += " (" + rec.Reason + ")"
	}

	// Each limit is the service's maximum size of a message, in bytes.
	for service, limit := range map[string]int{"slack": 40000, "dingtalk": 20000, "feishu": 20000, "wecom": 2048} {
		var accepted atomic.Int32
		url := s.webhook(func(w http.ResponseWriter, r *http.Request) {
			text, err := chatText(r.Body)
			if err != nil || len(text) > limit {
				http.Error(w, "invalid payload", http.StatusBadRequest)
				return
			}

			shown := strings.NewReplacer("&lt;", "<", "&gt;", ">", "&amp;", "&", "‹", "<", "›", ">").Replace(text)
			shortened := len(text) > limit-100 && strings.HasPrefix(want, strings.TrimSuffix(shown, "..."))
			if (shown != want && !shortened) || strings.Contains(text, "<") {
				s.t.Errorf("%s received %q", service, text)
			}
			accepted.Add(1)
			fmt.Fprint(w, `{"code":0,"errcode":0}`)
		})

		if output, err := s.post(rec, service, url); err != nil || output != "" || accepted.Load() != 1 {
			s.t.Errorf("%s accepted %d messages, and the hook printed %q, %v", service, accepted.Load(), output, err)
		}
	}
}

func (s hookShell) post(rec backends.Record, service, url string) (string, error) {
	if service == "slack" {
		return s.run(rec, "slack.sh", url)
	}
	return s.run(rec, "group-bot.sh", service, url)
}

// chatText returns the last string of a JSON request, which is the message for every service.
func chatText(request io.Reader) (text string, _ error) {
	for decoder := json.NewDecoder(request); ; {
		token, err := decoder.Token()
		if err == io.EOF {
			return text, nil
		}
		if err != nil {
			return "", err
		}
		if value, ok := token.(string); ok {
			text = value
		}
	}
}

func (s hookShell) wantSyslog(rec backends.Record) {
	server, err := net.ListenPacket("udp", "127.0.0.1:0")
	testutil.Check(s.t, err)
	defer server.Close()

	_, port, _ := net.SplitHostPort(server.LocalAddr().String())
	s.mustRun(rec, "syslog.sh", "-n", "127.0.0.1", "-P", port, "-d")

	message := make([]byte, 1024) // the limit of RFC 3164
	testutil.Check(s.t, server.SetReadDeadline(time.Now().Add(waitLimit)))
	if n, _, err := server.ReadFrom(message); err != nil || !bytes.Contains(message, []byte(rec.Key+" failed on web-1")) {
		s.t.Errorf("logged %q, %v", message[:n], err)
	}
}

// wantRetries checks that the chat hooks repeat only a request that the service was too busy to
// accept, and only within the default --hook-timeout of 10 seconds.
func (s hookShell) wantRetries() {
	const busy = `{"code":11232,"msg":"frequency limited"}`

	for _, c := range []struct {
		service, retryAfter, body string
		status, latency           int
		refusals, requests        int32
	}{
		{service: "slack", status: 429, retryAfter: "1", refusals: 2, requests: 3},
		{service: "slack", status: 429, retryAfter: "0", refusals: 9, requests: 3},
		{service: "slack", status: 429, retryAfter: "30", refusals: 1, requests: 1},
		{service: "slack", status: 503, retryAfter: "Thu, 01 Jan 2026 00:00:00 GMT", refusals: 1, requests: 2},
		{service: "slack", status: 503, latency: 3, refusals: 9, requests: 2},
		{service: "slack", status: 502, refusals: 1, requests: 1},
		{service: "slack", status: 404, refusals: 1, requests: 1},
		{service: "feishu", status: 200, body: busy, refusals: 2, requests: 3},
		{service: "feishu", status: 200, body: busy, refusals: 9, requests: 3},
		{service: "feishu", status: 200, body: busy, latency: 7, refusals: 1, requests: 1},
		{service: "feishu", status: 200, body: `{"code":19024}`, refusals: 1, requests: 1},
	} {
		var requests atomic.Int32
		url := s.webhook(func(w http.ResponseWriter, _ *http.Request) {
			if requests.Add(1) > c.refusals {
				fmt.Fprint(w, `{"code":0}`)
				return
			}
			if c.retryAfter != "" {
				w.Header().Set("Retry-After", c.retryAfter)
			}
			w.WriteHeader(c.status)
			fmt.Fprint(w, c.body)
		})

		slow := hookShell{s.with(fmt.Sprint("LATENCY=", c.latency)), s.shell}
		output, err := slow.post(backends.Record{Key: "pay", Outcome: backends.Failed}, c.service, url)

		delivered := c.requests > c.refusals
		if requests.Load() != c.requests || (err == nil) != delivered || (output == "") != delivered {
			s.t.Errorf("%+v: after %d requests, the hook printed %q, %v", c, requests.Load(), output, err)
		}
		if deadline, err := strconv.Atoi(strings.TrimSpace(s.read(s.file("deadline")))); err != nil || deadline >= 10 {
			s.t.Errorf("%+v: the last request could last until second %d, %v", c, deadline, err)
		}
	}
}

// wantRedirectsToFail checks that the chat hooks neither follow nor repeat a redirected request, and
// do not print the response, which can contain the webhook's secret URL.
func (s hookShell) wantRedirectsToFail() {
	for _, service := range []string{"slack", "dingtalk", "wecom", "feishu"} {
		for _, status := range []int{301, 302, 303, 307, 308} {
			var requests atomic.Int32
			file := s.webhook(func(w http.ResponseWriter, r *http.Request) {
				requests.Add(1)
				target := "http://" + r.Host + "/moved" + r.URL.Path
				w.Header().Set("Location", target)
				w.WriteHeader(status)
				fmt.Fprintf(w, `{"code":0,"errcode":0,"location":%q}`, target)
			})
			testutil.WriteFile(s.t, file, strings.TrimSpace(s.read(file))+"/SECRET\n", 0o600)

			output, err := s.post(backends.Record{Key: "pay", Outcome: backends.Failed}, service, file)
			if err == nil || requests.Load() != 1 || !strings.Contains(output, "redirect") || strings.Contains(output, "SECRET") {
				s.t.Errorf("%s, status %d: after %d requests, the hook printed %q, %v", service, status, requests.Load(), output, err)
			}
		}
	}
}

// BusyBox tries an unanchored ".*" at every position, which takes seconds for a large record.
func TestHooksAnchorTheirPatterns(t *testing.T) {
	t.Parallel()
	for _, script := range []string{"record.sh", "mail.sh"} {
		if found := regexp.MustCompile(`s/\(?\.\*.*`).FindString(readRepo(t, "examples/hooks/"+script)); found != "" {
			t.Errorf("%s has a pattern without ^: %s", script, found)
		}
	}
}
