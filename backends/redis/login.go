package redis

import (
	"context"
	"errors"

	goredis "github.com/redis/go-redis/v9"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/internal/logins"
	"github.com/lockrun/lockrun/internal/storekit/dial"
	"github.com/lockrun/lockrun/internal/storekit/secret"
)

// login is what a new connection says first.
type login struct {
	url      *backends.URL // has user and password
	db       int
	name     string // for CLIENT LIST
	optional bool   // a server that needs no password is accepted too
}

// noPasswordNeeded is in the answer to AUTH of a server that lets everybody in.
const noPasswordNeeded = "without any password configured"

// onConnect returns the login to one server. Each has a gate of its own, since each has its own list of users.
func (l login) onConnect(addr string, trace *dial.Trace) func(context.Context, *goredis.Conn) error {
	gate := logins.ForServer(l.url, addr)

	return func(ctx context.Context, conn *goredis.Conn) error {
		defer trace.Begin(dial.Login)()

		err := gate.Do(ctx, addr, func(as secret.Login) error {
			err := l.send(ctx, conn, as)
			if refused(err, "WRONGPASS") {
				return backends.InWords(err.Error(), errors.Join(err, backends.ErrLogin))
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

// send logs in with one exchange, or with none if there is nothing to say.
//
// A server without a password accepts any in HELLO, and in AUTH with the user "default". Only the short AUTH reveals that
// the URL leads to the wrong server, where this host would have a lock of its own.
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

	// In redis://WORD@host, redis-cli takes the word for a password, and libraries for a user who needs none.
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

// greet sends auth, if any, together with the connection's settings.
func (l login) greet(ctx context.Context, conn *goredis.Conn, auth []any) error {
	pipeline := conn.Pipeline()

	var required []*goredis.Cmd
	if auth != nil {
		required = append(required, pipeline.Do(ctx, auth...))
	}
	if l.db != 0 {
		required = append(required, pipeline.Do(ctx, "SELECT", l.db))
	}
	if l.name != "" { // jobs run without it too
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

// skipHello keeps go-redis from beginning each connection with HELLO, since login.send does all that is needed.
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
