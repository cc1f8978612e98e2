package testscripts

import (
	"net"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/lockrun/lockrun/internal/testkit/testutil"
	"github.com/lockrun/lockrun/internal/testkit/tier"
)

// TestStandbyUnit starts the command of examples/systemd/order-relay.service on two hosts, each
// with a fake systemd notification socket. scripts/example_systemd.txtar checks the unit file
// itself with systemd.
func TestStandbyUnit(t *testing.T) {
	tier.Only(t, tier.Tools)
	t.Parallel()
	need(t, "bash", "systemd-notify")

	unit := readRepo(t, "examples/systemd/order-relay.service")
	setting := func(name string) string {
		return regexp.MustCompile(`(?m)^` + name + `=(.*)`).FindStringSubmatch(unit)[1]
	}
	if setting("NotifyAccess") != "all" || setting("TimeoutStartSec") != "infinity" || !strings.Contains(setting("After"), setting("WantedBy")) {
		t.Error("the unit would make systemd ignore the program's notifications, time out the standby, or wait for the standby at boot")
	}

	h := exampleHost(t)
	testutil.WriteFile(t, h.file("config.toml"), "[backends.prod]\nurl = '"+h.backend+"'\n", 0o644)

	// The program uses the same test as sd_watchdog_enabled(3).
	program := h.program("order-relay", `systemd-notify --no-block --ready
test -n "$WATCHDOG_USEC" && test "${WATCHDOG_PID:-$$}" = $$ && systemd-notify --no-block WATCHDOG=1
exec sleep 1000`)
	line := strings.Replace(setting("ExecStart"), "/usr/local/bin/order-relay", program, 1)

	start := func(name string) (*run, net.PacketConn) {
		socket, err := net.ListenPacket("unixgram", h.file(name))
		testutil.Check(t, err)
		t.Cleanup(func() { socket.Close() })

		service := h.with("CI=true", "LOCKRUN_CONFIG=config.toml", "NOTIFY_SOCKET="+h.file(name), "WATCHDOG_USEC=30000000")
		return service.bash("WATCHDOG_PID=$$ exec " + line), socket
	}
	becomesActive := func(socket net.PacketConn) {
		testutil.Check(t, socket.SetReadDeadline(time.Now().Add(waitLimit)))
		for _, want := range []string{"READY=1", "WATCHDOG=1"} {
			message := make([]byte, 256)
			n, _, err := socket.ReadFrom(message)
			if err != nil || !strings.HasPrefix(string(message[:n]), want) {
				t.Fatalf("systemd got %q, %v, want %s", message[:n], err, want)
			}
		}
	}

	active, first := start("a")
	becomesActive(first)
	standby, second := start("b")
	h.await("the second host waits", func() bool { return strings.Contains(standby.stderr(), "waiting") })

	active.signal(syscall.SIGTERM)
	active.wants(143)
	becomesActive(second)
}
