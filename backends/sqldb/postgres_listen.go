package sqldb

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"time"
)

// lockID is the advisory lock for a name. Watchers hold it shared, so a writer knows whether to notify. Always notifying would be
// slow: the server lets only one notifying transaction commit at a time.
const lockID = "('x' || encode(substr(sha256(name), 1, 8), 'hex'))::bit(64)::bigint"

// channelOf is lockID.
func channelOf(name string) int64 {
	sum := sha256.Sum256([]byte(name))
	return int64(binary.BigEndian.Uint64(sum[:]))
}

func channelName(channel int64) string { return fmt.Sprint("lockrun", channel) }

// listen asks for the notifications of these channels, and of no others.
func (c *postgresConn) listen(ctx context.Context, channels []int64) error {
	if slices.Equal(channels, c.channels) {
		return nil
	}

	var text strings.Builder
	text.WriteString("UNLISTEN *; SELECT pg_advisory_unlock_all()")
	for _, channel := range channels {
		fmt.Fprintf(&text, `; LISTEN "%s"; SELECT pg_advisory_lock_shared(%d)`, channelName(channel), channel)
	}

	c.channels = nil
	_, err := c.ask(ctx, text.String())
	if err == nil {
		c.channels = channels
	}

	return err
}

// awaitNotification returns when something is in c.heard, ctx has ended or the time is up. None of that harms the connection.
func (c *postgresConn) awaitNotification(ctx context.Context, limit time.Duration) error {
	if len(c.heard) > 0 {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()

	err := c.WaitForNotification(ctx)
	if c.IsClosed() {
		return postgresError(err)
	}

	return nil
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
