package sqldb

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"time"

	"github.com/lockrun/lockrun/internal/poll"
)

// lockID is the advisory lock for a name. Watchers hold it shared, so a writer knows whether to notify. Always notifying would be
// slow: the server lets only one notifying transaction commit at a time.
const lockID = "('x' || encode(substr(sha256(name), 1, 8), 'hex'))::bit(64)::bigint"

// listener is a Store whose server can report changes.
type listener struct{ *Store }

// Watch implements backends.Watcher. Behind a pooler it only polls: the session belongs to other clients too, so lockrun
// must neither leave anything in it nor clear it.
func (s *listener) Watch(ctx context.Context, name, version string) error {
	err := s.with(ctx, func(c conn) error {
		unchanged := func() (bool, error) {
			rows, err := c.ask(ctx, "SELECT "+s.columns+" FROM "+s.table+s.among([]string{name}))
			if len(rows) == 0 {
				return version == "", err
			}
			return version == string(rows[0][1]), err
		}

		err := c.(*postgresConn).watch(ctx, name, unchanged)
		if ctx.Err() != nil && !c.(*postgresConn).IsClosed() {
			return nil // the connection is still good
		}

		return err
	})

	return cmp.Or(ctx.Err(), s.fail(ctx, err))
}

// watch returns when a document may have changed.
func (c *postgresConn) watch(ctx context.Context, name string, unchanged func() (bool, error)) error {
	direct, err := c.isDirect(ctx)
	if err != nil {
		return err
	}
	if !direct {
		return poll.While(ctx, unchanged)
	}

	sum := sha256.Sum256([]byte(name))
	id := int64(binary.BigEndian.Uint64(sum[:]))

	_, err = c.ask(ctx, fmt.Sprintf(`UNLISTEN *; LISTEN "lockrun%d"; SELECT pg_advisory_unlock_all(), pg_advisory_lock_shared(%[1]d)`, id))
	if err != nil {
		return err
	}

	for { // each second it looks for changes by hand, which notify nobody
		same, err := unchanged()
		if err != nil || !same {
			return err
		}

		second, cancel := context.WithTimeout(ctx, time.Second)
		err = c.WaitForNotification(second)
		cancel()
		if err == nil || c.IsClosed() || ctx.Err() != nil {
			return postgresError(err)
		}
	}
}

// isDirect reports whether the connection has a session of its own. At the login, a pooler makes up a process id, since it
// has to route requests to cancel.
func (c *postgresConn) isDirect(ctx context.Context) (bool, error) {
	if c.backendPID == "" {
		rows, err := c.ask(ctx, "SELECT pg_backend_pid()")
		if err != nil || len(rows) == 0 {
			return false, err
		}

		c.backendPID = string(rows[0][0])
	}

	return c.backendPID == fmt.Sprint(c.PID()), nil
}
