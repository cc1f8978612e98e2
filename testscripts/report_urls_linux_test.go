package testscripts

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
)

func TestReportURLsAreOverwrittenInArguments(t *testing.T) {
	t.Parallel()

	var requested sync.Map
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		requested.Store(strings.Split(r.URL.Path, "/")[1], true)
	}))
	defer server.Close()

	h := newHost(t, "sqlite://"+t.TempDir()+"/db", "SECRET").with("KUBERNETES_SERVICE_HOST=127.0.0.1")
	c := h.hold(t.Name(), 0, "--ping", server.URL+"/ping-SECRET", "--pushgateway="+server.URL+"/push-SECRET", "-trace", server.URL+"/trace-SECRET",
		"--metrics-file", h.file("lockrun.prom")) // or root's counters would go to the default store's directory
	pid := c.cmd.Process.Pid

	for _, pid := range processTree(pid) {
		if line := procFile(pid, "cmdline"); strings.Contains(line, "SECRET") {
			t.Errorf("a token is in the command line %q", line)
		}
	}
	if line := procFile(pid, "cmdline"); !strings.Contains(line, "--ping\x00http://xxx") {
		t.Errorf("the command line %q lacks the masked URL", line)
	}

	// A system call filter may kill a process that creates a memory file.
	descriptors, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", pid))
	for _, fd := range descriptors {
		if target, _ := os.Readlink(fd); strings.Contains(target, "memfd") {
			t.Errorf("the run has created %s", target)
		}
	}

	h.lockrun(0, "status", "--mine", c.key)
	if r := h.lockrun(0, "doctor", "--key", c.key); !strings.Contains(r.stderr(), "checking the options of process") {
		t.Errorf("doctor did not find the run: %s", r.stderr())
	}

	c.release().wants(0).silent()
	for _, path := range []string{"ping-SECRET", "push-SECRET", "trace-SECRET"} {
		if _, found := requested.Load(path); !found {
			t.Errorf("no request for %s arrived", path)
		}
	}
}

func TestJobAndHookReceiveReportURLs(t *testing.T) {
	t.Parallel()
	h := newHost(t, "sqlite://"+t.TempDir()+"/db", "")
	const words = "--ping http://127.0.0.1/a --trace=http://127.0.0.1/b"

	args := slices.Concat([]string{"--key", "k", "--hook", "succeeded=echo " + words + " >hook", "--", "echo"}, strings.Fields(words))
	if job, hook := h.lockrun(0, args...).stdout(), h.read(h.file("hook")); job != words+"\n" || hook != job {
		t.Errorf("the job received %q, and the hook %q", job, hook)
	}
}
