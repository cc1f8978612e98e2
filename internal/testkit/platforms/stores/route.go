package main

import (
	"fmt"
	"net"
	"net/netip"
	"os/exec"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"

	"golang.org/x/net/dns/dnsmessage"

	"github.com/lockrun/lockrun/internal/testkit/testserver"
)

// route is a network path from some lockrun processes to the store. Each route has its own name
// servers, firewall table and /24 subnet of loopback, so that a fault on one route affects no
// other.
//
// The store's name resolves to addresses 1 to 3 of the subnet, which the firewall forwards to
// 127.0.0.1.
type route struct {
	host        *host
	id          int32
	nameServers byte // how many have been started

	records         atomic.Pointer[[]netip.Addr]
	firstServerDown atomic.Bool
	loseOneQuery    atomic.Bool // each process loses its next A query
	droppedQueries  atomic.Int32
}

var routes atomic.Int32

// firewall serialises the calls of nft. nft rereads the rule set whenever another process changes
// it, so dozens of concurrent calls would keep restarting each other for minutes.
var firewall sync.Mutex

// routeRules marks each new connection, so that dropConnections can match it.
const routeRules = `table ip TABLE {
	chain marks { type filter hook output priority -160; ip daddr SUBNET ct state new meta l4proto tcp ct mark set MARK; }
	chain faults { type filter hook input priority 0; }
	chain forwarding { type nat hook output priority -100; ip daddr SUBNET meta l4proto tcp dnat to 127.0.0.1; }
}`

func newRoute(h *host) *route {
	r := &route{host: h, id: routes.Add(1)}
	r.resolveTo(1, 2, 3)
	r.nft(routeRules)
	h.Cleanup(func() {
		firewall.Lock()
		defer firewall.Unlock()

		_ = exec.Command("nft", "delete", "table", r.table()).Run()
	})

	return r
}

// needPrivateNetwork prevents changes to the firewall of a real host.
func needPrivateNetwork(t testserver.TB) {
	interfaces, err := net.Interfaces()
	if err != nil {
		t.Fatalf("%v", err)
	}

	for _, i := range interfaces {
		if i.Flags&net.FlagUp != 0 && i.Flags&net.FlagLoopback == 0 {
			t.Fatalf("this case needs a private network namespace, but the interface %s is up; use make platforms", i.Name)
		}
	}
}

func (r *route) address(n byte) netip.Addr {
	return netip.AddrFrom4([4]byte{127, byte(1 + r.id>>8), byte(r.id), n})
}

func (r *route) subnet() string { return r.address(0).String() + "/24" }
func (r *route) table() string  { return fmt.Sprint("route", r.id) }

func (r *route) nft(commands string) string {
	firewall.Lock()
	defer firewall.Unlock()

	return r.run("nft", strings.NewReplacer("TABLE", r.table(), "SUBNET", r.subnet(), "MARK", fmt.Sprint(r.id)).Replace(commands))
}

func (r *route) run(program string, args ...string) string {
	out, err := exec.Command(program, args...).CombinedOutput()
	if err != nil {
		r.host.Fatalf("%s %q: %v: %s", program, args, err, out)
	}
	return string(out)
}

// resolveTo sets the addresses of the store's name.
func (r *route) resolveTo(numbers ...byte) {
	var addresses []netip.Addr
	for _, n := range numbers {
		addresses = append(addresses, r.address(n))
	}
	r.records.Store(&addresses)
}

// dropAddress discards all packets from and to one address of the store, as if its machine had lost
// power.
func (r *route) dropAddress(n byte) {
	r.nft(fmt.Sprintf("add rule TABLE faults ct original ip daddr %s counter drop", r.address(n)))
}

// dropConnections discards all packets after the TCP handshake. This includes new connections,
// until spareNewConnections.
func (r *route) dropConnections() {
	r.nft("add rule TABLE faults ct mark MARK tcp flags & syn == 0 counter drop")
}

func (r *route) spareNewConnections() { r.nft("flush chain TABLE marks") }

// resetConnections forces the processes to resolve the name and connect again.
func (r *route) resetConnections() { r.run("ss", "--kill", "--tcp", "dst", r.subnet()) }

var nonZeroCounter = regexp.MustCompile(`counter packets [1-9]`)

// hasDropped reports whether a fault has discarded any packet.
func (r *route) hasDropped() bool {
	return r.droppedQueries.Load() > 0 || nonZeroCounter.MatchString(r.nft("list chain TABLE faults"))
}

// spawn runs a shell command in a mount namespace whose resolv.conf lists two new name servers.
func (r *route) spawn(name, command string) *process {
	var hasLostOne bool
	first := r.addNameServer(func(query dnsmessage.Type) bool {
		lose := r.loseOneQuery.Load() && !hasLostOne && query == dnsmessage.TypeA
		hasLostOne = hasLostOne || lose

		drop := lose || r.firstServerDown.Load()
		if drop {
			r.droppedQueries.Add(1)
		}
		return drop
	})
	second := r.addNameServer(func(dnsmessage.Type) bool { return false })

	conf := r.host.write(fmt.Sprint("resolv.conf-", first), fmt.Sprintf("nameserver %s\nnameserver %s\n", first, second))
	return r.host.start(name, exec.Command("unshare", "--mount", "--uts", "sh", "-ec",
		`mount --bind "$0" /etc/resolv.conf; hostname "$1"; exec `+command, conf, name))
}

func (r *route) addNameServer(drop func(dnsmessage.Type) bool) netip.Addr {
	r.nameServers++
	ip := r.address(10 + r.nameServers)
	startNameServer(r.host, ip, func() []netip.Addr { return *r.records.Load() }, drop)

	return ip
}
