package testscripts

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

func TestReportsOfAFailedStartNameOnlyTheProgram(t *testing.T) {
	t.Parallel()
	const (
		secret   = "hunter2"
		useShell = "; if this is a shell line, use -c"
	)

	h := exampleHost(t)
	testutil.Check(t, os.Mkdir(h.file("My Jobs"), 0o755))
	testutil.WriteFile(t, h.file("My Jobs/plain file"), "", 0o644)
	testutil.WriteFile(t, h.file("My Jobs/no interpreter"), "text", 0o755)

	requests := make(chan string, 100)
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		requests <- r.URL.String() + string(body)
	}))
	t.Cleanup(server.Close)

	for i, c := range []struct {
		args           []string
		code           int
		reason, stderr string
	}{
		{[]string{"--", "PGPASSWORD=" + secret, "pg_dump"}, 127, "PGPASSWORD…: not found in PATH; to set a variable, write -- env PGPASSWORD=VALUE", "PGPASSWORD…: "},
		{[]string{"--", "DB=postgres://u:" + secret + "@h/db", "dump"}, 127, "DB…: no such file or directory; to set a variable", "DB…: "},
		{[]string{"--", "PASS=" + secret + " dump"}, 127, "PASS…: not found in PATH" + useShell, "PASS…: "},
		{[]string{"--", "mysqldump -p" + secret + " shop"}, 127, "mysqldump…: not found in PATH" + useShell, "mysqldump -p"},
		{[]string{"--", "./dump\u00a0" + secret + "/x"}, 127, "./dump…: no such file", "./dump"},
		{[]string{"--", "./dump " + secret + strings.Repeat("x", 100<<10)}, 126, "./dump…: file name too long", "./dump "},
		{[]string{"--", strings.Repeat("x", 100<<10) + "=" + secret}, 127, "xxx…: not found in PATH", "xxx"},
		{[]string{"--", "-p" + secret + "=", "shop"}, 127, "…: not found in PATH", "-p"},
		{[]string{"--", "postgres://u:" + secret + "@h/db"}, 127, "postgres…: no such file", "postgres://"},
		{[]string{"-c", "'dump " + secret + "' shop"}, 127, "dump…: not found in PATH; install it", "dump "},
		{[]string{"-c", "exec PASS=" + secret + " dump"}, 127, "PASS…: not found in PATH; install it", "PASS…: "},
		{[]string{"--hook", "lost=notify", secret, "now", "--", "true"}, 127, "not found in PATH; use its full path, or add its directory to PATH; if the command is what follows --", secret},

		{[]string{"--", "./sauvegarde-été_2.sh", secret}, 127, "execute ./sauvegarde-été_2.sh: no such file or directory; correct its path", "./sauvegarde-été_2.sh: "},
		{[]string{"--", "./My Jobs/missing.sh"}, 127, "./My Jobs/missing.sh: no such file", "./My Jobs/missing.sh: "},
		{[]string{"--", "./My Jobs/missing file"}, 127, "./My Jobs/missing…: no such file", "./My Jobs/missing file: "},
		{[]string{"--", "./My Jobs/plain file"}, 126, "./My Jobs/plain file: permission denied", "./My Jobs/plain file: "},
		{[]string{"--", "./My Jobs/no interpreter", secret}, 126, "./My Jobs/no interpreter: exec format error", "./My Jobs/no interpreter: "},
	} {
		key := fmt.Sprint("k", i)
		observers := []string{"--key", key, "--ping", server.URL, "--trace", server.URL, "--pushgateway", server.URL, "--metrics-file", "m.prom",
			"--result-file", "result", "--hook", `problem={ echo "$LOCKRUN_REASON"; cat; } >` + key}
		h.lockrun(c.code, slices.Concat(observers, c.args)...).wantsMessage("lockrun: cannot execute ", c.stderr)

		history, hook := h.lockrun(0, "history", "--json", key).stdout(), h.read(h.file(key))
		if !strings.Contains(history, c.reason) || !strings.Contains(hook, c.reason) || len(history) > 2000 {
			t.Errorf("%.80q: want the reason %q, got %.1000s", c.args, c.reason, history)
		}

		reports := []string{history, hook, h.lockrun(1, "check", "--prefix", key).stdout(), h.read(h.file("result")), h.read(h.file("m.prom"))}
		if len(requests) != 3 {
			t.Errorf("%.80q: got %d requests, want a ping, a trace and a push", c.args, len(requests))
		}
		for len(requests) > 0 {
			reports = append(reports, <-requests)
		}
		for _, report := range reports {
			if strings.Contains(report, secret) {
				t.Errorf("%.80q: the secret is in %.300q", c.args, report)
			}
		}
	}
}
