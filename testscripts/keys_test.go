package testscripts

import (
	"os"
	"strconv"
	"strings"
	"testing"
)

// exclusiveJob creates the file "overlap" if another copy is running in the same directory, and
// then logs its run.
const exclusiveJob = `mkdir busy || touch overlap; sleep 0.02; rmdir busy; echo "$1" >>ran`

// checkSeveralKeys starts sixteen concurrent runs that request the same three keys in every
// possible order.
func (h *host) checkSeveralKeys() {
	orders := [][3]string{{"a", "b", "c"}, {"c", "b", "a"}, {"b", "a", "c"}, {"a", "c", "b"}, {"c", "a", "b"}, {"b", "c", "a"}}

	var runs []*run
	for i := range 16 {
		keys := orders[i%len(orders)]
		runs = append(runs, h.start("--key", keys[0], "--with", keys[1], "--with", keys[2], "--wait", "10m",
			"--", "sh", "-c", exclusiveJob, "sh", strconv.Itoa(i)))
	}
	for _, r := range runs {
		r.wants(0).silent()
	}

	if _, err := os.Stat(h.file("overlap")); err == nil || len(strings.Fields(h.read(h.file("ran")))) != len(runs) {
		h.t.Errorf("overlap: %t; completed runs:\n%s", err == nil, h.read(h.file("ran")))
	}
}

func TestSixteenRunsWithThreeKeys(t *testing.T) {
	t.Parallel()

	t.Run("sqlite", func(t *testing.T) {
		newHost(t, "sqlite://"+t.TempDir()+"/db", "").with("LOCKRUN_BACKEND_TIMEOUT=30s").checkSeveralKeys()
	})
	for _, name := range []string{"redis", "postgres", "etcd"} {
		t.Run(name, func(t *testing.T) {
			h := newHost(t, stores[name](t).url, password).with("LOCKRUN_BACKEND_TIMEOUT=30s") // newly started servers are slow
			h.lockrun(0, "init")
			h.checkSeveralKeys()
		})
	}
}

func TestGuardReleasesAllKeys(t *testing.T) {
	t.Parallel()

	h := newHost(t, stores["redis"](t).url, password)
	h.startVictim("deploy", "exec sleep 600", "--with", "database", "--with-slot", "heavy=1").kill()

	h.lockrun(0, "--key", "database", "--with", "heavy", "--with", "deploy", "--wait", "10m", "--", "true")
}
