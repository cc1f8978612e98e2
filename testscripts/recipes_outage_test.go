package testscripts

import (
	"os"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/lockrun/lockrun/internal/testkit/testserver"
)

func TestRecipeDeploymentWaitsForItsWorker(t *testing.T) {
	t.Parallel()
	line := manualBlocks(t, "docs/choosing.md", "A deployment", 1)[0]
	h := recipeHost(t)

	h.program("job", `lockrun status --json deploy >status
(while kill -0 $$; do sleep 0.05; done; lockrun status deploy && echo locked >>log) >/dev/null 2>&1 &
exit 3`)
	h.touch("log")
	h.bash(line).wants(3)

	h.wantLog("locked\n")
	if status := h.read(h.file("status")); !regexp.MustCompile(`"expires_in_s":[56]\d\d\b`).MatchString(status) {
		t.Errorf("the deployment's lease does not survive a restart of the store: %s", status)
	}
}

// TestRecipePaymentOutlastsItsLease follows the recipe's advice for a long outage, with a short
// TTL.
func TestRecipePaymentOutlastsItsLease(t *testing.T) {
	t.Parallel()
	if !strings.Contains(readRepo(t, "docs/choosing.md"), "add `--on-lost continue`") {
		t.Fatal("the payment recipe no longer gives this advice")
	}

	redis := testserver.StartRedis(t, testserver.RedisConfig{Args: []string{"--appendonly", "yes", "--appendfsync", "always"}})
	h := newHost(t, redis.URL(), "")
	options := []string{"--run-id", "dec", "--attempts", "1", "--ttl", "3s", "--timeout", "1h", "--standby", "2h", "--on-lost", "continue"}
	again := append(append([]string{"--key", "pay"}, options...), "--", "touch", "paid twice")

	payment := h.hold("pay", 0, options...)
	redis.Kill()
	h.await("the lease is lost", func() bool { return strings.Contains(payment.stderr(), "the command keeps running") })
	redis.Restart()

	h.lockrun(75, again...)
	if err := syscall.Kill(payment.pid, 0); err != nil {
		t.Fatalf("the payment was stopped: %v", err)
	}

	payment.release().slow().wants(0)
	h.lockrun(76, again...)
	h.lockrun(0, "check").silent()
	if _, err := os.Stat(h.file("paid twice")); err == nil {
		t.Error("another host repeated the payment")
	}
}
