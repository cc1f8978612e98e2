package main

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/lockrun/lockrun/internal/testkit/testserver"
)

// A stall cell freezes MySQL or MariaDB while lockrun keeps connecting. The server must not count
// the abandoned connections as interrupted handshakes, or it would block the host.
const serverStall kind = "server stall"

const (
	// countedIP is the address of both server and clients, because servers never block 127.0.0.1.
	countedIP = "127.0.0.9"

	// blockingQueue exceeds the default max_connect_errors of 100, even without the connections
	// that are still open when the server resumes.
	blockingQueue = 150

	// isolatedVariable is set in the process that playIsolated starts.
	isolatedVariable = "STORES_CELL_IS_ISOLATED"
)

// isolate also gives countedIP a name, because servers block only addresses that they have resolved.
const isolate = `ip link set lo up
ip address add ` + countedIP + `/32 dev lo
hosts=$(mktemp)
printf '127.0.0.1 localhost\n` + countedIP + ` web1\n' >"$hosts"
chmod 644 "$hosts"
mount --bind "$hosts" /etc/hosts
rm "$hosts"
exec "$@"`

func stallCells() []*cell {
	return []*cell{
		{store: store{name: "MySQL 8.4"}, kind: serverStall, custom: func(h *host) { playServerStall(h, testserver.StartMySQL) }},
		{store: store{name: "MariaDB"}, kind: serverStall, custom: func(h *host) { playServerStall(h, testserver.StartMariaDB) }},
		{store: store{name: "MariaDB behind a proxy"}, kind: serverStall, custom: playStalledReleases},
	}
}

// playIsolated plays the cell in a child process that has its own network and hosts file.
func (c *cell) playIsolated() error {
	self, err := os.Executable()
	if err == nil {
		cmd := exec.Command("unshare", "--mount", "--net", "sh", "-ec", isolate, "sh",
			self, "-run", "^"+regexp.QuoteMeta(c.String())+"$", "-lockrun", lockrunPath(), fmt.Sprint("-v=", *verbose))
		cmd.Env, cmd.Stdout, cmd.Stderr = append(os.Environ(), isolatedVariable+"=true"), os.Stdout, os.Stderr
		err = cmd.Run()
	}
	if err != nil {
		fmt.Fprintf(os.Stderr, "stores: %s: %v\n", c, err)
	}
	return err
}

// stallingServer is a server that counts the host's interrupted handshakes.
type stallingServer struct {
	*host
	server *testserver.MariaDB
	addr   string
}

func newStallingServer(h *host, start func(testserver.TB, testserver.MariaDBConfig) *testserver.MariaDB) stallingServer {
	testserver.Need(h, "ss")

	server := start(h, testserver.MariaDBConfig{Args: []string{
		"--bind-address=" + countedIP, "--skip-name-resolve=OFF", "--performance-schema=ON", "--back-log=300"}})
	for _, user := range []string{"job", "application"} {
		server.Exec("CREATE USER " + user)
		server.Exec("GRANT ALL ON " + testserver.Database + ".* TO " + user)
	}

	s := stallingServer{host: h, server: server, addr: strings.Replace(server.Addr(), "127.0.0.1", countedIP, 1)}
	s.use(s.url("job"))
	s.initStore()

	// Without this control, the cell would also pass on a server that exempts the host.
	conn, err := net.Dial("tcp", s.addr)
	s.must(err)
	s.must(conn.Close())
	s.await("the server counts a closed connection", func() bool { return s.count("SUM_CONNECT_ERRORS") == 1 })

	return s
}

func playServerStall(h *host, start func(testserver.TB, testserver.MariaDBConfig) *testserver.MariaDB) {
	s := newStallingServer(h, start)
	s.must(errors.Join(
		s.stall(func() *process { return s.spawn("run", "--key", "plain", "--", "true") }),
		s.stall(func() *process { return s.spawn("check", "check") }),
		s.stall(s.scrapeServe),
		s.stallRenewals(),
		s.stallStandbys(),
	))
}

// playStalledReleases ends ten jobs during a stall of two minutes. The server counts each connection
// that their repeated releases abandon, because a proxy closes it without lockrun's precautions.
func playStalledReleases(h *host) {
	s := newStallingServer(h, testserver.StartMariaDB)
	proxied := s
	proxied.addr = testserver.StartProxy(h, s.addr).Addr()
	s.use(proxied.url("job"))

	var jobs []*process
	for i := range 10 {
		key := fmt.Sprint("job-", i)
		jobs = append(jobs, s.spawn(key, "--key", key, "--ttl", "45m", "--", "sh", "-c", "echo yes >"+key+"; until test -e end; do sleep 0.1; done"))
		s.await("the job starts", func() bool { return s.read(key) != "" })
	}

	s.server.Freeze()
	s.write("end", "")
	time.Sleep(2 * time.Minute)
	queued := s.queued()
	s.thaw()

	if limit := s.number("SELECT @@max_connect_errors"); queued >= limit {
		s.must(fmt.Errorf("  the releases opened %d connections, and the server blocks a host after %d", queued, limit))
	}
	for _, p := range jobs {
		s.wantExit(0, p)
		s.wantExit(0, s.spawn("after-"+p.name, "--key", p.name, "--wait", "1m", "--", "true"))
	}
}

// scrapeServe starts serve and requests its metrics, because serve reads the store only on demand.
func (s stallingServer) scrapeServe() *process {
	const addr = "127.0.0.1:8080" // free, because the network is private

	p := s.spawn("serve", "serve", "--listen", addr, "--backend-timeout", "1s")
	client := http.Client{Timeout: waitLimit}
	s.await("serve reconnects", func() bool {
		if response, err := client.Get("http://" + addr + "/metrics"); err == nil {
			response.Body.Close()
		}
		return s.queued() > 1
	})
	return p
}

// stall freezes the server until a client has exited or reconnected. It then kills the client, so
// that no connection can time out during its handshake.
func (s stallingServer) stall(client func() *process) error {
	before := s.count("COUNT_HANDSHAKE_ERRORS")
	s.server.Freeze()

	p := client()
	s.await(p.name+" abandons a connection", func() bool {
		select {
		case <-p.ended:
			return s.queued() > 0
		default:
			return s.queued() > 1
		}
	})
	_ = p.cmd.Process.Kill() // it may have exited
	p.wait()

	s.thaw()
	if added := s.count("COUNT_HANDSHAKE_ERRORS") - before; added != 0 {
		return fmt.Errorf("  %s: the server counted %d interrupted handshakes", p.name, added)
	}
	return nil
}

func (s stallingServer) stallRenewals() error {
	holder := s.spawn("renewal", "--key", "held", "--ttl", "30s", "--", "sh", "-c", "echo yes >started; exec sleep 600")
	s.await("the job starts", func() bool { return s.read("started") != "" })

	return s.stall(func() *process { return holder })
}

// stallStandbys checks that ten jobs run after a long stall, and that another account can log in.
func (s stallingServer) stallStandbys() error {
	s.server.Freeze()

	var standbys []*process
	for i := range 10 {
		key := fmt.Sprint("standby-", i)
		standbys = append(standbys, s.spawn(key, "--key", key, "--run-id", "1", "--standby", "130s", "--", "sh", "-c", "echo ran >>"+key))
	}
	for n := 10; n <= blockingQueue; n += 10 { // in steps, because await has a time limit
		s.await("the standbys reconnect", func() bool { return s.queued() >= n })
	}
	s.server.Thaw()

	var failures []error
	for _, p := range standbys {
		if code := p.wait(); code != 0 || s.read(p.name) != "ran\n" {
			failures = append(failures, fmt.Errorf("  %s exited %d, and its job wrote %q", p.name, code, s.read(p.name)))
		}
	}
	if s.spawn("application", "status", "--backend", s.url("application")).wait() != 0 {
		failures = append(failures, errors.New("  another account cannot log in"))
	}
	return errors.Join(failures...)
}

// thaw resumes the server, and waits until it has ended all TCP connections.
func (s stallingServer) thaw() {
	s.server.Thaw()
	s.await("the server ends the queued connections", func() bool {
		return s.queued() == 0 && s.number("SELECT COUNT(*) FROM information_schema.processlist WHERE user IN ('job', 'unauthenticated user')") == 0
	})
}

func (s stallingServer) url(user string) string {
	return "mysql://" + user + "@" + s.addr + "/" + testserver.Database
}

// queued returns the length of the server's listen queue, which includes abandoned connections.
func (s stallingServer) queued() (n int) {
	out, err := exec.Command("ss", "--no-header", "--listening", "--tcp", "--numeric", "src", s.addr).Output()
	s.must(err)
	_, err = fmt.Sscanf(string(out), "LISTEN %d", &n)
	s.must(err)

	return n
}

// count returns one of the server's error counters for the host.
func (s stallingServer) count(column string) int {
	return s.number("SELECT COALESCE(SUM(" + column + "), 0) FROM performance_schema.host_cache")
}

func (s stallingServer) number(query string) int {
	n, err := strconv.Atoi(s.server.Values(query)[0])
	s.must(err)
	return n
}
