package nats

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/internal/hedge"
	"github.com/lockrun/lockrun/backends/internal/logins"
	"github.com/lockrun/lockrun/internal/storekit/dial"
	"github.com/lockrun/lockrun/internal/storekit/neterror"
	"github.com/lockrun/lockrun/internal/storekit/reword"
	"github.com/lockrun/lockrun/internal/storekit/secret"
)

// client maintains a connection to one of the servers.
type client struct {
	url     *backends.URL // source of the credentials
	servers []string
	gates   map[string]*logins.Gate // per server, because each has its own list of users
	tls     *tls.Config             // nil unless the URL enables TLS
	options []nats.Option
	conn    atomic.Pointer[nats.Conn]
}

func newClient(u *backends.URL, timeout time.Duration) (*client, error) {
	c := &client{url: u, servers: u.Addrs("4222"), gates: map[string]*logins.Gate{}}
	for _, server := range c.servers {
		c.gates[server] = logins.ForServer(u, server)
	}

	// Ignore invalid contents for now, because another program may be replacing the file.
	if _, err := c.credentialOptions(); errors.As(err, new(*os.PathError)) {
		return nil, u.Wrong(err.Error(), "credentials=FILE, with a user credentials file or an nkey seed")
	}

	if err := c.readTLS(u); err != nil {
		return nil, err
	}

	if len(c.servers) > 1 {
		timeout /= 2 // leave time for a second round
	}

	c.options = append(c.options, nats.Name("lockrun"), nats.NoReconnect(), nats.Timeout(timeout),
		nats.SkipHostLookup(), // package dial resolves host names
		// The server never responds to a request that violates a permission, so close the
		// connection instead of waiting.
		nats.ErrorHandler(func(c *nats.Conn, _ *nats.Subscription, _ error) { c.Close() }))

	return c, nil
}

func (c *client) readTLS(u *backends.URL) (err error) {
	first := u.Param("handshake_first")
	switch first {
	case "true":
		c.options = append(c.options, nats.TLSHandshakeFirst())
	case "", "false":
	default:
		return u.Wrong("handshake_first must be true or false", "handshake_first=true")
	}

	configure := u.OptionalTLS
	if u.Scheme == "tls" || first == "true" {
		configure = u.TLS
	}

	c.tls, err = configure()
	return err
}

// credentialOptions reads the file that the URL's credentials parameter names, if any.
func (c *client) credentialOptions() ([]nats.Option, error) {
	file := c.url.Param("credentials")
	if file == "" {
		return nil, nil
	}

	text, err := secret.ReadFile(file)
	key := nats.UserCredentialBytes(text)
	if err == nil && !strings.Contains(string(text), "JWT") {
		key, err = nats.NkeyOptionFromSeed(file)
	}
	if err != nil {
		return nil, fmt.Errorf("credentials cannot be used: %w", err)
	}

	return []nats.Option{key}, nil
}

// loginOption returns the authentication option. A user name or password on its own is sent as a
// token.
func loginOption(as secret.Login) nats.Option {
	if as.User != "" && as.Password != "" {
		return nats.UserInfo(as.User, as.Password)
	}

	return nats.Token(as.User + as.Password)
}

// connection returns the current connection, or a new connection to the first server that responds.
func (c *client) connection(ctx context.Context) (*nats.Conn, error) {
	old := c.conn.Load()
	if old != nil && !old.IsClosed() {
		return old, nil
	}

	first := rand.N(len(c.servers))
	conn, err := hedge.First(ctx, len(c.servers), func(ctx context.Context, i int) (*nats.Conn, error) {
		return c.dial(ctx, c.servers[(first+i)%len(c.servers)])
	}, (*nats.Conn).Close)
	if err != nil {
		return nil, err
	}

	if !c.conn.CompareAndSwap(old, conn) { // another goroutine connected first
		conn.Close()
	}

	return c.conn.Load(), nil
}

// dial connects to one server, using the current credentials and CA certificates.
func (c *client) dial(ctx context.Context, server string) (conn *nats.Conn, err error) {
	options, err := c.credentialOptions()
	if err != nil {
		return nil, &backends.Error{Err: reword.Wrap(err.Error(), backends.ErrLocal), Permanent: true,
			Remedy: "check that " + c.url.Param("credentials") + " is a readable NATS .creds file or nkey seed file"}
	}

	config, err := secret.Current(c.tls)
	if err != nil {
		return nil, err
	}

	err = c.gates[server].Do(ctx, server, func(as secret.Login) (err error) {
		conn, err = connect(ctx, server, config, slices.Concat(options, c.options, []nats.Option{loginOption(as)}))
		return err
	})

	return conn, neterror.Unreachable(ctx, server, err)
}

// contextDialer adapts package dial to the NATS library, which passes no context to its dialer. If
// a server rejects the client, for example at its connection limit, the library also dials the
// cluster members that the server has advertised.
type contextDialer struct{ ctx context.Context }

func (d contextDialer) Dial(network, addr string) (net.Conn, error) {
	return dial.Dialer{Shuffle: true}.DialContext(d.ctx, network, addr) // spread clients over the servers of one host name
}

// connect opens one connection. The NATS library takes no context, so the attempt may continue in
// the background after ctx ends.
func connect(ctx context.Context, server string, config *tls.Config, options []nats.Option) (_ *nats.Conn, err error) {
	var trace dial.Trace
	defer trace.Begin(dial.Login)()

	options = append(options, nats.SetCustomDialer(contextDialer{trace.Context(ctx)}))
	if config != nil {
		options = append(options, nats.Secure(trace.BeginHandshake(config)))
	}

	var conn *nats.Conn
	done := make(chan error)
	go func() {
		var err error
		conn, err = nats.Connect(server, options...)

		select {
		case done <- err:
		case <-ctx.Done():
			conn.Close()
		}
	}()

	select {
	case err = <-done:
	case <-ctx.Done():
		return nil, explain(ctx, server, trace.Attribute(ctx, ctx.Err()))
	}

	if neterror.IsHangUp(err) {
		return nil, &backends.Error{Err: reword.Wrap(server+": the server closed the connection", err),
			Remedy: "check the server's log, and whether the port needs TLS; if the server expects the TLS handshake first, add handshake_first=true to the URL"}
	}

	return conn, explain(ctx, server, trace.Attribute(ctx, err))
}

// explain converts an error of the NATS library into one with a readable cause and a remedy.
func explain(ctx context.Context, server string, err error) error {
	switch {
	case errors.Is(err, nats.ErrNoServers):
		err = syscall.ECONNREFUSED
	case errors.Is(err, nats.ErrSecureConnWanted):
		err = tls.RecordHeaderError{}
	case errors.Is(err, nats.ErrNoResponders):
		err = &backends.Error{Err: errors.New("JetStream is not responding"),
			Remedy: "enable JetStream, and check that a majority of the servers are running; on a leaf node, set domain= to the JetStream domain"}
	case errors.Is(err, nats.ErrAuthorization), errors.Is(err, nats.ErrAuthExpired), errors.Is(err, nats.ErrAuthRevoked):
		err = &backends.Error{Err: reword.Wrap("the server rejected the credentials", backends.ErrLogin), Permanent: true,
			Remedy: "check the user name, password and credentials file; a user name without a password is treated as a token"}
	case errors.Is(err, nats.ErrPermissionViolation):
		_, what, _ := strings.Cut(err.Error(), "violation: ")
		err = backends.Permanent(what, "grant the user this permission in the NATS server's configuration")
	}

	return neterror.Unreachable(ctx, server, err)
}
