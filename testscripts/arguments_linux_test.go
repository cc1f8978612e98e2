package testscripts

import (
	"strings"
	"testing"

	"github.com/lockrun/lockrun/internal/testkit/testserver"
)

// startWithPasswordArgument starts a job whose store is named only on its command line.
func startWithPasswordArgument(t *testing.T, env ...string) (*host, *holding, *testserver.Proxy) {
	server := testserver.StartRedis(t, testserver.RedisConfig{Password: password})
	proxy := testserver.StartProxy(t, server.Addr())

	h := newHost(t, "sqlite://"+t.TempDir()+"/db", password).with(env...)
	url := "redis://:" + password + "@" + proxy.Addr()

	return h, h.hold(t.Name(), 0, "-b", url, "--record="+url+"/1", "--backend-timeout", "1s"), proxy
}

func TestPasswordIsOverwrittenInArguments(t *testing.T) {
	t.Parallel()
	h, c, proxy := startWithPasswordArgument(t)

	for _, pid := range processTree(c.cmd.Process.Pid) {
		if line := procFile(pid, "cmdline"); strings.Contains(line, password) {
			t.Errorf("the password is in the command line %q", line)
		}
	}

	want := strings.ReplaceAll(strings.Join(c.cmd.Args, "\x00"), password, strings.Repeat("x", len(password))) + "\x00"
	h.await("the command is visible again, without the password", func() bool { return procFile(c.cmd.Process.Pid, "cmdline") == want })

	proxy.HangUp() // the release has to authenticate again
	c.release().wants(0).silent()
}

func TestDoctorInAPodAdoptsAnOverwrittenPassword(t *testing.T) {
	t.Parallel()
	h, c, _ := startWithPasswordArgument(t, "KUBERNETES_SERVICE_HOST=127.0.0.1")

	r := h.start("doctor", "--key", c.key)
	h.await("doctor exits", r.exited)
	if !strings.Contains(r.stderr(), "checking the options of process") || !strings.Contains(r.stdout(), "redis://") || r.code != 0 {
		t.Errorf("doctor exited with %d: %s%s", r.code, r.stdout(), r.stderr())
	}
}
