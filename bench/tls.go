package main

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"strings"
	"time"

	"github.com/lockrun/lockrun/internal/testkit/testserver"
)

// measureTLS compares a run that offers TLS to a server on another host with a run that does not.
func measureTLS(b *bench) {
	l, err := net.Listen("tcp", testserver.RemoteIP+":0")
	if err != nil {
		b.measureTLSInOwnNetwork()
		return
	}
	l.Close()

	b.header("a run at 20 ms each way", "TLS disabled", "default", "ratio", "round trips, disabled", "round trips, default")

	postgres := func(t tb, c *testserver.Certs) string {
		return testserver.StartPostgres(t, testserver.PostgresConfig{TLS: c}).URL()
	}
	mariaDB := func(t tb, c *testserver.Certs) string {
		return testserver.StartMariaDB(t, testserver.MariaDBConfig{TLS: c}).URL()
	}

	b.row("PostgreSQL with TLS", func(t tb) string { return b.compareTLS(t, postgres(t, testserver.NewCerts(t))) })
	b.row("PostgreSQL without TLS", func(t tb) string { return b.compareTLS(t, postgres(t, nil)) })
	b.row("MariaDB with TLS", func(t tb) string { return b.compareTLS(t, mariaDB(t, testserver.NewCerts(t))) })
	b.row("MariaDB without TLS", func(t tb) string { return b.compareTLS(t, mariaDB(t, nil)) })
}

func (b *bench) compareTLS(t tb, direct string) string {
	proxy := startLatencyProxyOn(t, testserver.RemoteIP, hostOf(t, direct), 20*time.Millisecond)
	url := strings.Replace(direct, hostOf(t, direct), proxy.addr, 1)

	disabled, offered := wholeRun(t, lockrunOn(t, b.lockrun, url+"?tls=false")), wholeRun(t, lockrunOn(t, b.lockrun, url))
	took := interleave(b.pairs, disabled, offered)

	return cells(show(took[0]), show(took[1]), ratio(took[1], took[0]),
		fmt.Sprint(proxy.medianTrips(3, disabled)), fmt.Sprint(proxy.medianTrips(3, offered)))
}

// measureTLSInOwnNetwork repeats measureTLS in a network namespace that has testserver.RemoteIP.
func (b *bench) measureTLSInOwnNetwork() {
	const setup = "ip link set lo up; ip address add " + testserver.RemoteIP + `/32 dev lo; exec "$@"`

	args := []string{"--net", "sh", "-ec", setup, "sh", os.Args[0], "-only", "tls", "-lockrun", b.lockrun, "-match", b.match.String()}
	if b.sizes == quick {
		args = append(args, "-quick")
	}

	cmd := exec.Command("unshare", args...)
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if err != nil {
		fmt.Fprintln(os.Stderr, "bench: tls, which needs root:", err)
		b.failed.Store(true)
	}

	_, table, _ := strings.Cut(string(out), "cores:\n")
	fmt.Fprintln(b.out, strings.TrimSpace(table))
}
