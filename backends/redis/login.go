package redis

import (
	"context"
	"errors"

	goredis "github.com/redis/go-redis/v9"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/internal/logins"
	"github.com/lockrun/lockrun/internal/storekit/dial"
	"github.com/lockrun/lockrun/internal/storekit/reword"
	"github.com/lockrun/lockrun/internal/storekit/secret"
)

// login holds the credentials and settings that are sent on each new connection.
type login struct {
	url      *backends.URL // supplies the user name and password
	db       int
	name     string // the client name shown by CLIENT LIST
	optional bool   // also accept a server that requires no password
}

// noPasswordNeeded is part of the reply to AUTH from a server that requires no password.
const noPasswordNeeded = "without any password configured"

// onConnect returns the hook that authenticates new connections to addr. Each server gets its own
// logins.Gate, because each has its own users.
func (l login) onConnect(addr string, trace *dial.Trace) func(context.Context, *goredis.Conn) error {
	gate := logins.ForServer(l.url, addr)

	return func(ctx context.Context, conn *goredis.Conn) error {
		defer trace.Begin(dial.Login)()

		err := gate.Do(ctx, addr, func(as secret.Login) error {
			err := l.send(ctx, conn, as)
			if refused(err, "WRONGPASS") {
				return reword.Wrap(err.Error(), errors.Join(err, backends.ErrLogin))
			}

			return err
		})
		if refused(err, "") {
			return &rejection{cause: err}
		}
		if dial.IsTimeout(err) {
			return &rejection{cause: dial.During(dial.Login, err)}
		}

		return err
	}
}

// send authenticates and configures conn, normally in one round trip, or in none if there is
// nothing to send.
//
// A server without a password accepts any password in HELLO, and in AUTH with the user "default".
// Only the single-argument AUTH fails there, which reveals that the URL points to the wrong server,
// where this host would not share its locks with the other hosts.
func (l login) send(ctx context.Context, conn *goredis.Conn, as secret.Login) error {
	user, password := as.User, as.Password
	if user == "default" {
		user = ""
	}

	switch {
	case user == "" && password == "":
		return l.greet(ctx, conn, nil)
	case user == "":
		return l.greet(ctx, conn, []any{"AUTH", password})
	case password != "":
		return l.greet(ctx, conn, []any{"AUTH", user, password})
	}

	// In redis://WORD@host, redis-cli treats WORD as a password, whereas client libraries treat it
	// as a user without a password. Try both.
	asPassword := l.greet(ctx, conn, []any{"AUTH", user})
	if !refused(asPassword, "") {
		return asPassword
	}

	asUser := l.greet(ctx, conn, []any{"AUTH", user, ""})
	if !refused(asUser, "WRONGPASS") {
		return asUser
	}
	if refused(asPassword, noPasswordNeeded) {
		return l.greet(ctx, conn, nil)
	}

	return asPassword
}

// greet sends the AUTH command in auth, if any, in one pipeline with the connection's settings.
func (l login) greet(ctx context.Context, conn *goredis.Conn, auth []any) error {
	pipeline := conn.Pipeline()

	var required []*goredis.Cmd
	if auth != nil {
		required = append(required, pipeline.Do(ctx, auth...))
	}
	if l.db != 0 {
		required = append(required, pipeline.Do(ctx, "SELECT", l.db))
	}
	if l.name != "" { // optional, so an error reply is ignored
		pipeline.Do(ctx, "CLIENT", "SETNAME", l.name)
	}

	_, err := pipeline.Exec(ctx)
	for _, command := range required {
		tolerated := l.optional && refused(command.Err(), noPasswordNeeded)
		if command.Err() != nil && !tolerated {
			return command.Err()
		}
	}
	if refused(err, "") {
		return nil
	}

	return err
}

// skipHello is a hook that suppresses the HELLO that go-redis sends on each new connection, because
// login.send performs the handshake.
type skipHello struct{}

func (skipHello) DialHook(next goredis.DialHook) goredis.DialHook { return next }

func (skipHello) ProcessPipelineHook(next goredis.ProcessPipelineHook) goredis.ProcessPipelineHook {
	return next
}

func (skipHello) ProcessHook(next goredis.ProcessHook) goredis.ProcessHook {
	return func(ctx context.Context, command goredis.Cmder) error {
		if command.Name() == "hello" {
			return nil
		}

		return next(ctx, command)
	}
}
