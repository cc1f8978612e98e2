// Package logins decides which password a store sends, and when.
//
// A run retries a failing store about once a second, on any number of connections, but servers lock
// an account after a few wrong passwords. All of a store's authentication attempts therefore go
// through one [Gate], which caches a rejection and throttles retries until the password changes.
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

// maxLoginWait is how long an attempt waits for the result of the previous attempt, whose
// connection may be dead.
const maxLoginWait = time.Second

// Gate tracks which of an account's passwords the servers have accepted and rejected. It is safe
// for concurrent use.
type Gate struct {
	url *backends.URL

	mu       sync.Mutex
	refusals map[credentials]*refusal
	fallback *secret.Login       // the last accepted or initial login; nil once rejected
	underWay map[string]*attempt // by server
}

// credentials holds everything that can affect whether authentication succeeds.
type credentials struct {
	secret.Login
	files [sha256.Size]byte // hash of the client certificate and NATS credentials files
}

// refusal holds the last error and the retry throttle for rejected credentials.
type refusal struct {
	err      error
	throttle backoff.Throttle
}

// attempt is an authentication attempt that other connections wait for.
type attempt struct {
	done     chan struct{}
	accepted bool
}

// New returns the gate for the account in u.
func New(u *backends.URL) *Gate { return ForServer(u, "") }

// ForServer is like [New], but for a store whose servers have separate accounts. Reopening a store
// from the same URL yields the same gate, so that a second instance does not send a rejected
// password more often.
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

// Current returns the user name and password for u, rereading any file that they came from.
func Current(u *backends.URL) secret.Login {
	if read := secret.OriginOf(u).Read; read != nil {
		if now, found := read(); found {
			return now
		}
	}

	return secret.Login{User: u.User, Password: u.CurrentPassword()}
}

// Do calls send with the current credentials, unless they were recently rejected. send
// authenticates with the server, and returns an error that matches backends.ErrLogin if it is
// rejected.
//
// A host may receive a new password before the server does. After a rejection, Do therefore calls
// send again with the last working password, and keeps using that password until it is rejected
// too.
func (g *Gate) Do(ctx context.Context, server string, send func(secret.Login) error) error {
	return g.DoWith(ctx, server, Current(g.url), send)
}

// DoWith is like [Gate.Do], but takes the current credentials from the caller, for stores with
// password sources other than the URL.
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

		g.recordResult(chosen, NameFile(g.url, err))
		if err == nil {
			return nil
		}
		// The old password has stopped working, so the server may now accept the new password.
		if first && chosen != wanted {
			g.advanceSecondTry(wanted)
		}
	}
}

func (g *Gate) fingerprint() [sha256.Size]byte {
	certificate, keys := secret.Reread(g.url.Param("cert")), secret.Reread(g.url.Param("credentials"))
	return sha256.Sum256(append(certificate, keys...))
}

// choose returns the credentials to send or, while retries are throttled, the cached rejection.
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

// recordResult records whether the server accepted sent. answer is nil or the rejection.
func (g *Gate) recordResult(sent credentials, answer error) {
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

// takeTurn serialises authentication attempts to a server, so that many new connections do not all
// send a wrong password. Once an attempt succeeds, those waiting for it proceed concurrently.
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
		case <-time.After(maxLoginWait):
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
