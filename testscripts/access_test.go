package testscripts

import (
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lockrun/lockrun/internal/testkit/testserver"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

func TestDoctorChecksTheKeyOfARestrictedRedisUser(t *testing.T) {
	t.Parallel()
	redis := testserver.StartRedis(t, testserver.RedisConfig{})

	manual, err := os.ReadFile(filepath.Join(repo, "docs/backends/redis.md"))
	testutil.Check(t, err)
	for line := range strings.Lines(strings.ReplaceAll(string(manual), "\\\n", "")) {
		if strings.HasPrefix(line, "    ACL SETUSER team-a ") {
			redis.Must(strings.Fields(strings.Replace(line, "PASSWORD", password, 1))...)
		}
	}

	h := newHost(t, "redis://team-a:"+password+"@"+redis.Addr(), password)
	h.lockrun(0, "--key", "team-a-job", "--", "true")
	h.lockrun(0, "doctor", "-k", "team-a-job")

	for _, output := range []string{
		h.lockrun(1, "doctor", "-k", "team-b-job").stdout(),
		h.lockrun(69, "--key", "team-b-job", "--", "true").stderr(),
	} {
		if !strings.Contains(output, "ACL GETUSER team-a") || strings.Contains(output, "SETUSER") {
			t.Errorf("for another team's key, lockrun printed %s", output)
		}
	}
}

// An unescaped slash ends a URL's host, so the user name and the start of the password are parsed
// as a host and a port. Here they happen to be the address of a server.
func TestAMalformedProxyURLKeepsItsPasswordSecret(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		t.Errorf("the server received %s %s", r.Method, r.Host)
		w.WriteHeader(http.StatusBadGateway)
	}))
	t.Cleanup(server.Close)

	proxy := server.URL + "/rest@proxy.test"
	_, secret, _ := net.SplitHostPort(server.Listener.Addr().String())

	h := exampleHost(t).with("HTTPS_PROXY="+proxy, "AWS_EC2_METADATA_DISABLED=true")
	testutil.WriteFile(t, h.file("token"), "token", 0o600)
	testutil.WriteFile(t, h.file("kubeconfig"), fmt.Sprintf(`{"current-context": "c",
		"contexts": [{"name": "c", "context": {"cluster": "c", "user": "u"}}], "users": [{"name": "u", "user": {"token": "t"}}],
		"clusters": [{"name": "c", "cluster": {"server": "https://store.test", "proxy-url": %q}}]}`, proxy), 0o600)

	const bucket = "s3://bucket?region=r&endpoint=https://store.test"
	for name, c := range map[string]struct {
		host *host
		code int
		args []string
	}{
		"store": {h.at(bucket).with("AWS_ACCESS_KEY_ID=id", "AWS_SECRET_ACCESS_KEY=key"), 69, nil},
		"credentials": {h.at(bucket).with("AWS_WEB_IDENTITY_TOKEN_FILE="+h.file("token"), "AWS_ROLE_ARN=arn:aws:iam::1:role/r",
			"AWS_ENDPOINT_URL_STS=https://sts.test"), 69, nil},
		"kubeconfig": {h.at("kubernetes://namespace").with("HTTPS_PROXY=", "KUBECONFIG="+h.file("kubeconfig")), 69, nil},
		"ping":       {h, 0, []string{"--ping", "https://monitor.test", "--hook-timeout", "1s"}},
		"trace":      {h, 0, []string{"--trace", "https://collector.test"}},
	} {
		c.host.sub(name, func(h *host) {
			h.t.Parallel()
			output := h.lockrun(c.code, append(c.args, "--key", name, "--", "true")...).stderr()
			if !strings.Contains(output, "proxy URL is malformed") || strings.Contains(output, ":"+secret) {
				h.t.Errorf("lockrun printed %s", output)
			}
		})
	}
}
