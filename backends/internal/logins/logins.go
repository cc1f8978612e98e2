// Package logins decides which password a store sends, and when.
//
// A run asks a failing store about once a second, on any number of connections. But servers lock an account after a few wrong
// passwords. So all logins of a store pass one [Gate], which repeats the server's refusal until the password changes.
package logins

import (
	"context"
	"crypto/sha256"
	"errors"
	"sync"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/storekit/backoff"
	"github.com/lockrun/lockrun/internal/storekit/besteffort"
	"github.com/lockrun/lockrun/internal/storekit/secret"
)

// patience is how long a login waits for the result of the one before it, whose connection may be dead.
const patience = time.Second

// Gate has what the servers of one account have said about its passwords. It is safe for concurrent use.
type Gate struct {
	url *backends.URL

	mu       sync.Mutex
	refusals map[credentials]*refusal
	fallback *secret.Login       // was accepted last, or was there at the start; nil once it is refused
	underWay map[string]*attempt // by server
}

// credentials are all that a server may judge at a login.
type credentials struct {
	secret.Login
	files [sha256.Size]byte // the client's certificate, and the keys of NATS
}

// refusal is what is known about credentials that were refused.
type refusal struct {
	err      error
	throttle backoff.Throttle
}

// attempt is a login that others wait for.
type attempt struct {
	done     chan struct{}
	accepted bool
}

// New returns the gate for the login of a URL.
func New(u *backends.URL) *Gate { return ForServer(u, "") }

// ForServer is New for a store whose servers each have their own users. A store that is opened again from the same URL gets
// the same gate, so that a second instance does not send a rejected password more often.
func ForServer(u *backends.URL, server string) *Gate {
	g := &Gate{url: u, refusals: map[credentials]*refusal{}, underWay: map[string]*attempt{}}
	if u.Password != "" {
		g.fallback = &secret.Login{User: u.User, Password: u.Password}
	}

	if gates := secret.SharedLogins(u); gates != nil {
		shared, _ := gates.LoadOrStore([...]string{server, u.User, u.PasswordFile}, g)
		return shared.(*Gate)
	}
	return g
}

// Current returns the login of a URL as its files have it now.
func Current(u *backends.URL) secret.Login {
	if read := secret.OriginOf(u).Read; read != nil {
		if now, found := read(); found {
			return now
		}
	}

	return secret.Login{User: u.User, Password: u.CurrentPassword()}
}

// Do calls send with the current login, unless that was refused a short while ago. send logs in to the server, and returns
// a backends.ErrLogin if it is refused.
//
// A host may get a new password before the server does. So after a refusal, send is called again with the password that has
// worked so far. That one is then used until it is refused too.
func (g *Gate) Do(ctx context.Context, server string, send func(secret.Login) error) error {
	return g.DoWith(ctx, server, Current(g.url), send)
}

// DoWith is Do for a store that has more sources of a password than its URL.
func (g *Gate) DoWith(ctx context.Context, server string, current secret.Login, send func(secret.Login) error) (err error) {
	mine, err := g.takeTurn(ctx, server)
	if err != nil {
		return err
	}
	defer func() { g.endTurn(server, mine, err == nil) }()

	wanted := credentials{Login: current, files: g.fingerprint()}
	for first := true; ; first = false {
		chosen, refused := g.choose(ctx, wanted)
		if refused != nil {
			return refused
		}

		err := send(chosen.Login)
		if err != nil && !errors.Is(err, backends.ErrLogin) {
			return err
		}

		g.note(chosen, NameFile(g.url, err))
		if err == nil {
			return nil
		}
		if first && chosen != wanted { // the old password has stopped working, so the server may have the new one now
			g.advanceSecondTry(wanted)
		}
	}
}

func (g *Gate) fingerprint() [sha256.Size]byte {
	certificate, keys := secret.Reread(g.url.Param("cert")), secret.Reread(g.url.Param("credentials"))
	return sha256.Sum256(append(certificate, keys...))
}

// choose returns what to send, or else the refusal to repeat.
func (g *Gate) choose(ctx context.Context, wanted credentials) (credentials, error) {
	g.mu.Lock()
	defer g.mu.Unlock()

	last := g.refusals[wanted]
	switch {
	case last == nil:
		return wanted, nil
	case g.fallback != nil && *g.fallback != wanted.Login:
		return credentials{Login: *g.fallback, files: wanted.files}, nil
	case besteffort.Is(ctx), !last.throttle.Allows(ctx):
		return credentials{}, last.err
	}

	return wanted, nil
}

// note notes the server's answer to what was sent: nil, or a refusal.
func (g *Gate) note(sent credentials, answer error) {
	g.mu.Lock()
	defer g.mu.Unlock()

	if answer == nil {
		delete(g.refusals, sent)
		g.fallback = &sent.Login
		return
	}

	r := g.refusals[sent]
	if r == nil {
		r = &refusal{}
		g.refusals[sent] = r
	}
	r.err = answer
	r.throttle.Rejected()

	if g.fallback != nil && *g.fallback == sent.Login {
		g.fallback = nil
	}
}

func (g *Gate) advanceSecondTry(c credentials) {
	g.mu.Lock()
	defer g.mu.Unlock()

	if r := g.refusals[c]; r != nil {
		r.throttle.SkipFirstDelay()
	}
}

// takeTurn lets one login to a server go first, so that ten new connections do not all send a wrong password. If it is accepted,
// those that have waited follow together.
func (g *Gate) takeTurn(ctx context.Context, server string) (*attempt, error) {
	mine := &attempt{done: make(chan struct{})}

	var overdue *attempt
	for {
		g.mu.Lock()
		first := g.underWay[server]
		free := first == nil || first == overdue
		if free {
			g.underWay[server] = mine
		}
		g.mu.Unlock()

		if free {
			return mine, nil
		}

		select {
		case <-first.done:
			if first.accepted {
				return mine, nil
			}
		case <-time.After(patience):
			overdue = first
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

func (g *Gate) endTurn(server string, mine *attempt, accepted bool) {
	g.mu.Lock()
	defer g.mu.Unlock()

	if g.underWay[server] == mine {
		delete(g.underWay, server)
	}

	mine.accepted = accepted
	close(mine.done)
}
