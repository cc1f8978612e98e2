package kafka

import (
	"cmp"
	"context"
	"errors"
	"net"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/internal/logins"
	"github.com/lockrun/lockrun/internal/storekit/secret"
)

// account holds the SASL state of the URL's user.
type account struct {
	gate   *logins.Gate // shared by all brokers, because they have the same users
	named  string       // the URL's mechanism; "" selects the strongest that works
	worked atomic.Value // the mechanism that last succeeded
}

func accountOf(u *backends.URL) (*account, error) {
	const usage = "kafka://user@host:9092/topic?sasl=plain"
	named := strings.ToUpper(u.Param("sasl"))

	switch {
	case named != "" && mechanisms[named] == nil:
		return nil, u.Wrong("sasl must be plain, scram-sha-256 or scram-sha-512 (IAM, OAuth and Kerberos are not supported)", usage)
	case u.User == "" && named == "":
		return nil, nil
	case u.User == "":
		return nil, u.Wrong("sasl requires a user name", usage)
	}

	return &account{gate: logins.New(u), named: named}, nil
}

// usable returns the offered mechanisms to try, strongest first. It includes both SCRAM variants,
// because a user may have credentials for only one. PLAIN reveals the password, so it is used only
// if the broker does not offer SCRAM.
func usable(offered []string) (all []string) {
	for _, mechanism := range []string{"SCRAM-SHA-512", "SCRAM-SHA-256"} {
		if slices.Contains(offered, mechanism) {
			all = append(all, mechanism)
		}
	}

	if all == nil && slices.Contains(offered, "PLAIN") {
		return []string{"PLAIN"}
	}

	return all
}

// connect dials a broker and authenticates. Each mechanism needs a new connection, because a broker
// disconnects after a failed authentication.
func (l *link) connect(ctx context.Context, broker string) error {
	if l.account == nil {
		return l.openSocket(ctx, broker)
	}

	l.broker = broker
	err := l.account.gate.Do(ctx, broker, func(as secret.Login) error {
		l.hangUp() // the gate may be retrying with another password
		return l.connectAs(ctx, broker, as)
	})

	return l.explain(ctx, err)
}

func (l *link) connectAs(ctx context.Context, broker string, as secret.Login) error {
	worked, _ := l.account.worked.Load().(string)
	first := cmp.Or(l.account.named, worked, "SCRAM-SHA-512")
	err := l.connectWith(ctx, broker, first, as)

	for _, other := range usable(l.mechanisms) {
		refused := errors.Is(err, noMechanism) || errors.Is(err, badLogin)
		if refused && other != first && l.account.named == "" {
			l.hangUp()
			err = l.connectWith(ctx, broker, other, as)
		}
	}

	return err
}

func (l *link) connectWith(ctx context.Context, broker, mechanism string, as secret.Login) error {
	if err := l.openSocket(ctx, broker); err != nil {
		return err
	}

	if mechanism == "PLAIN" && l.account.named == "" && !l.isPrivate() {
		return backends.Permanent(broker+": the broker offers only SASL PLAIN, which would send the password without verified TLS",
			"if you trust the network, add sasl=plain to the URL")
	}

	l.authenticating = true
	defer func() { l.authenticating = false }()

	if err := l.send(ctx, handshakeRequest{Mechanism: mechanism}); err != nil {
		return err
	}

	attempt := login{mechanism: mechanism, user: as.User, password: as.Password}
	err := attempt.authenticate(ctx, func(text []byte) ([]byte, error) {
		err := l.send(ctx, loginRequest{Auth: text})
		return l.challenge, err
	})
	if err == nil {
		l.account.worked.Store(mechanism)
	}

	return l.explain(ctx, err)
}

// isPrivate reports whether only the broker can read the connection. With a CA certificate in the
// URL, the chain is verified even if the host name is not.
func (l *link) isPrivate() bool {
	if c := l.dialer.TLS; c != nil && (!c.InsecureSkipVerify || c.RootCAs != nil) {
		return true
	}

	addr, isTCP := l.conn.RemoteAddr().(*net.TCPAddr)
	return isTCP && addr.IP.IsLoopback()
}
