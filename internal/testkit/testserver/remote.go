package testserver

import (
	"bytes"
	"os"
	"os/exec"
	"strings"
	"testing"
)

// RemoteIP is a second address of the network that [Isolate] creates. It is not a loopback address,
// so clients treat it as another host.
const RemoteIP = "192.0.2.1"

const isolatedVariable = "TEST_NETWORK_IS_ISOLATED"

// isolate also gives RemoteIP a name, because MySQL blocks only addresses that it has resolved.
const isolate = `ip link set lo up
ip address add ` + RemoteIP + `/32 dev lo
printf '127.0.0.1 localhost\n` + RemoteIP + ` remote\n' >"$0"
chmod 644 "$0"
mount --bind "$0" /etc/hosts
exec "$@"`

// Isolate runs body in a child process that has its own network and hosts file. The child repeats
// the calling test, which must be a top-level test.
func Isolate(t *testing.T, body func()) {
	t.Helper()
	if os.Getenv(isolatedVariable) != "" {
		body()
		return
	}

	notShort(t, "a server in a network namespace")
	if exec.Command("unshare", "--mount", "--net", "ip", "link").Run() != nil {
		Missing(t, "this test needs ip, and permission to create mount and network namespaces")
	}
	t.Parallel()

	cmd := exec.Command("unshare", "--mount", "--net", "sh", "-ec", isolate, t.TempDir()+"/hosts",
		os.Args[0], "-test.run=^"+t.Name()+"$", "-test.v", "-test.timeout=8m")
	cmd.Env = append(os.Environ(), isolatedVariable+"=true")

	out, err := cmd.CombinedOutput()
	switch {
	case err != nil:
		t.Fatalf("%v:\n%s", err, out)
	case strings.Contains(string(out), "--- SKIP"):
		t.Skipf("%s", out)
	}
}

// StartRemoteProxy is like [StartProxy], but the proxy listens on RemoteIP and records all traffic.
func StartRemoteProxy(t TB, upstream string) *Proxy {
	t.Helper()
	return startProxy(&Proxy{t: t, upstream: upstream, ip: RemoteIP, traffic: new(bytes.Buffer)})
}

// TakeTraffic returns what a remote proxy has forwarded, in both directions, since the last call.
func (p *Proxy) TakeTraffic() (traffic string) {
	p.set(func() {
		traffic = p.traffic.String()
		p.traffic.Reset()
	})
	return traffic
}
