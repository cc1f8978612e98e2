package testscripts

import (
	"strings"
	"testing"

	"github.com/lockrun/lockrun/internal/testkit/testserver"
)

const misplaced = "&password=" + password

// checkKeepsSecret runs a job and the reports on h's store, and requires that h.secret reaches
// neither their output, a hook, the result file nor a --record store.
func (h *host) checkKeepsSecret(code int) {
	h.t.Helper()
	record := "sqlite://" + h.file("record.db")

	h.lockrun(code, "-b", h.backend, "--key", "k", "-v", "--record", record, "--result-file", "result", "--hook", "problem=cat >hook", "--", "false")
	for _, command := range []string{"doctor", "status", "history", "check", "init --print"} {
		r := h.start(append(strings.Fields(command), "-b", h.backend)...)
		h.await(command+" exits", r.exited)
		if text := r.stdout() + r.stderr(); text == "" || strings.Contains(text, h.secret) {
			h.t.Errorf("%s prints %q", command, text)
		}
	}
	h.lockrun(0, "history", "-b", record, "--json")

	if code == 64 {
		return
	}
	for _, name := range []string{"result", "hook"} {
		if text := h.read(h.file(name)); text == "" || strings.Contains(text, h.secret) {
			h.t.Errorf("the %s file contains %q", name, text)
		}
	}
}

func TestMisplacedSecretOfABrokenURL(t *testing.T) {
	t.Parallel()

	for url, code := range map[string]int{
		"postgres://app@127.0.0.1:9/ops" + misplaced:                           64,
		"postgres://app@127.0.0.1:9/ops?sslmode=disable?password=" + password:  64,
		"mysql://app@127.0.0.1:9/ops;user=app;password=" + password:            64,
		"postgres://app@127.0.0.1:9/ops;%20Password=" + password:               64,
		"postgres://app@127.0.0.1:9/ops%20password%20=%20" + password:          64,
		"mysql://app@127.0.0.1:9/ops?ssl-mode=required%20password=" + password: 64,
		"nats://127.0.0.1:9,password=x," + password + "/ops":                   69,
		"etcd://127.0.0.1:9,password=x," + password + "/ops":                   69,
		"kafka://127.0.0.1:9,password=x," + password + "/ops":                  69,
		"zookeeper://127.0.0.1:9,password=x," + password + "/ops":              69,
		"redis+quorum://127.0.0.1:9,password=x," + password:                    69,
		"nats://127.0.0.1:9/ops" + misplaced:                                   69,
		"etcd://127.0.0.1:9/ops" + misplaced:                                   69,
	} {
		newHost(t, url, password).with("LOCKRUN_BACKEND_TIMEOUT=100ms").checkKeepsSecret(code)
	}
}

func TestMisplacedSecretIsRefusedInEveryStoreOption(t *testing.T) {
	t.Parallel()
	h := newHost(t, "sqlite://"+t.TempDir()+"/db", password)

	for _, options := range []string{"--record", "--on-unavailable fallback --fallback"} {
		args := append(strings.Fields(options), "postgres://app@127.0.0.1:9/ops"+misplaced, "--key", "k", "--", "true")
		h.lockrun(64, args...).wantsMessage("lockrun: ", "wrong separator")
	}
}

// The text is part of these stores' names for their keys, so a nested run needs it too.
func TestURLWithAMisplacedSecretKeepsWorking(t *testing.T) {
	t.Parallel()

	for kind, suffix := range map[string]string{"redis": "?prefix=ops?password=" + password, "etcd": misplaced} {
		h := newHost(t, testserver.StartStore(t, kind, "ops").URL+suffix, password)
		h.checkKeepsSecret(1)
		h.lockrun(0, "--key", "outer", "--", "lockrun", "status", "outer")
	}
}
