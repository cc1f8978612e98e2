package compat

import (
	"bufio"
	"io"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

// routes maps each path that the previous release serves to a pattern for the names in the response
// that other programs depend on.
var routes = map[string]*regexp.Regexp{
	"": nil, "job?key=k&last=7d": nil, "healthz": nil, "style.css": nil,
	"metrics": seriesNames, "api/status": fieldNames, "api/history?key=k&n=1": fieldNames, "any/prefix/api/status": fieldNames,
}

// listen starts a command that serves until the test ends, and returns its root URL.
func (h host) listen(subcommand string) string {
	h.t.Helper()
	cmd := h.command(subcommand + " -v --listen 127.0.0.1:0")
	cmd.Stderr = nil
	stderr, err := cmd.StderrPipe()
	testutil.Check(h.t, err)

	testutil.Check(h.t, cmd.Start())
	h.t.Cleanup(func() { _ = cmd.Wait() })

	line, _ := bufio.NewReader(stderr).ReadString('\n')
	root := regexp.MustCompile(`http://[\d.:]+/`).FindString(line)
	if root == "" {
		h.t.Fatalf("%s: lockrun %s printed %q, want its URL", h.name, subcommand, line)
	}
	return root
}

func get(t *testing.T, url string) (status int, kind, body string) {
	t.Helper()
	resp, err := http.Get(url)
	testutil.Check(t, err)
	defer resp.Body.Close()

	text, err := io.ReadAll(resp.Body)
	testutil.Check(t, err)
	kind, _, _ = strings.Cut(resp.Header.Get("Content-Type"), ";")
	return resp.StatusCode, kind, string(text)
}

func TestRoutes(t *testing.T) {
	t.Parallel()
	tr := newTrial(t)
	old, today := tr.old.listen("serve"), tr.today.listen("serve")

	for path, names := range routes {
		wantStatus, wantKind, want := get(t, old+path)
		status, kind, got := get(t, today+path)
		if wantStatus != http.StatusOK || status != wantStatus || kind != wantKind {
			t.Errorf("/%s was %d %s in %s, and is %d %s", path, wantStatus, wantKind, tr.old.name, status, kind)
		}
		if names != nil {
			keepsNames(t, "/"+path, names, want, got)
		}
	}
}
