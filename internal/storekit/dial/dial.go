// Package dial opens the network connections of all stores, and those for pings, pushes and traces.
//
// It builds on Go's resolver and dialer, whose failover is too slow for a request that has five
// seconds. It retries slow DNS lookups, races the addresses of a host, and records which step of a
// connection has failed. An [Allowance] keeps the time spent on DNS out of a request's timeout.
package dial

import (
	"cmp"
	"context"
	"crypto/tls"
	"math/rand/v2"
	"net"
	"net/netip"
	"time"

	"github.com/lockrun/lockrun/internal/storekit/secret"
)

const (
	// addressDelay is how long one address is tried before the next is tried concurrently.
	addressDelay = 300 * time.Millisecond

	// defaultLimit bounds a dial whose context has no deadline, as is the case in net/http.
	defaultLimit = 30 * time.Second
)

// Dialer connects to a server. The zero value opens unencrypted connections.
type Dialer struct {
	TLS       *tls.Config // if not nil, DialContext performs the handshake, with the current CA certificates
	Shuffle   bool        // try a host's addresses in random order instead of the resolver's order
	KeepAlive net.KeepAliveConfig

	names *resolver // nil for the stores' resolver
}

// Isolated returns a Dialer with its own resolver. Its lookups neither use the stores' [Allowance]
// nor change which name server the stores prefer.
func Isolated() Dialer { return Dialer{names: newResolver()} }

// DialContext connects to addr on the network "tcp" or "unix". A network failure is returned as an
// [*Error].
func (d Dialer) DialContext(ctx context.Context, network, addr string) (net.Conn, error) {
	config, err := secret.Current(d.TLS)
	if err != nil {
		return nil, err
	}

	if _, limited := ctx.Deadline(); !limited {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, defaultLimit)
		defer cancel()
	}

	addrs, err := d.resolve(ctx, network, addr)
	if err != nil {
		return nil, err
	}

	conn, err := race(ctx, network, addrs, (&net.Dialer{KeepAliveConfig: d.KeepAlive}).DialContext)
	if err != nil {
		return nil, &Error{Step: Connect, Err: err}
	}
	if config == nil {
		return conn, nil
	}

	return handshake(ctx, conn, config, addr)
}

// Prefetch looks up host, so that a dial that follows immediately does not wait for a slow or
// unresponsive name server.
func (d Dialer) Prefetch(ctx context.Context, host string) error {
	_, err := d.resolve(ctx, "tcp", net.JoinHostPort(host, "0"))
	return err
}

// resolve returns the addresses to try for addr, in order.
func (d Dialer) resolve(ctx context.Context, network, addr string) ([]string, error) {
	host, port, _ := net.SplitHostPort(addr) // net.Dialer reports a malformed address
	if _, err := netip.ParseAddr(host); err == nil || host == "" || network != "tcp" {
		return []string{addr}, nil
	}

	defer traceOf(ctx).Begin(Lookup)()

	ips, err := cmp.Or(d.names, names).resolve(ctx, host)
	if err != nil {
		// Client libraries check for Op "dial" to recognise a request that was never sent.
		return nil, &Error{Step: Lookup, Err: &net.OpError{Op: "dial", Net: network, Err: err}}
	}

	var addrs []string
	for _, ip := range alternateFamilies(ips) {
		addrs = append(addrs, net.JoinHostPort(ip.String(), port))
	}
	if d.Shuffle {
		rand.Shuffle(len(addrs), func(i, j int) { addrs[i], addrs[j] = addrs[j], addrs[i] })
	}

	return addrs, nil
}

// alternateFamilies interleaves IPv4 and IPv6 addresses, so that a broken route for one family
// costs only one addressDelay.
func alternateFamilies(ips []net.IPAddr) (ordered []net.IPAddr) {
	var preferred, other []net.IPAddr
	for _, ip := range ips {
		if (ip.IP.To4() == nil) == (ips[0].IP.To4() == nil) {
			preferred = append(preferred, ip)
		} else {
			other = append(other, ip)
		}
	}

	for _, ip := range preferred {
		ordered = append(ordered, ip)
		if len(other) > 0 {
			ordered, other = append(ordered, other[0]), other[1:]
		}
	}

	return append(ordered, other...)
}

type dialFunc = func(ctx context.Context, network, addr string) (net.Conn, error)

// race returns the first connection that is established. It starts the next address after a failure
// or after addressDelay, and lets earlier attempts continue. If all fail, it returns the error of
// the first address, like net.Dialer.
func race(ctx context.Context, network string, addrs []string, connect dialFunc) (net.Conn, error) {
	defer traceOf(ctx).Begin(Connect)()

	if len(addrs) == 1 {
		return connect(ctx, network, addrs[0])
	}

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	connected, failed := make(chan net.Conn), make(chan struct{}, len(addrs))
	errs := make([]error, len(addrs))
	attempt := func(i int) {
		conn, err := connect(ctx, network, addrs[i])
		if err == nil {
			select {
			case connected <- conn:
				return
			case <-ctx.Done():
				conn.Close()
				err = ctx.Err()
			}
		}

		errs[i] = err
		failed <- struct{}{}
	}

	for started, failures := 0, 0; failures < len(addrs); {
		if started < len(addrs) {
			go attempt(started)
			started++
		}

		select {
		case conn := <-connected:
			return conn, nil
		case <-failed:
			failures++
		case <-time.After(addressDelay):
		}
	}

	return nil, errs[0]
}

// handshake secures conn, or closes it. Unless config has a ServerName, the certificate must be
// valid for the host in addr.
func handshake(ctx context.Context, conn net.Conn, config *tls.Config, addr string) (net.Conn, error) {
	defer traceOf(ctx).Begin(Handshake)()

	if config.ServerName == "" {
		config = config.Clone()
		config.ServerName = addr
		if host, _, err := net.SplitHostPort(addr); err == nil {
			config.ServerName = host
		}
	}

	secure := tls.Client(conn, config)
	if err := secure.HandshakeContext(ctx); err != nil {
		conn.Close()
		return nil, &Error{Step: Handshake, Err: err}
	}

	return secure, nil
}
