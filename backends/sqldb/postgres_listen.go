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

// lockID is the SQL expression for a document's advisory lock ID. Watchers hold the lock in shared
// mode, which lets a writer skip the notification if there are no watchers. Notifying on every
// write would be slow, because the server serialises the commits of notifying transactions.
const lockID = "('x' || encode(substr(sha256(name), 1, 8), 'hex'))::bit(64)::bigint"

// channelOf computes the same value as lockID.
func channelOf(name string) int64 {
	sum := sha256.Sum256([]byte(name))
	return int64(binary.BigEndian.Uint64(sum[:]))
}

func channelName(channel int64) string { return fmt.Sprint("lockrun", channel) }

// listen replaces the connection's subscriptions and advisory locks with those for channels.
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
	_, err := c.query(ctx, text.String())
	if err == nil {
		c.channels = channels
	}

	return err
}

// awaitNotification blocks until c.notifications is not empty, ctx ends or limit elapses. The
// connection remains usable in all three cases.
func (c *postgresConn) awaitNotification(ctx context.Context, limit time.Duration) error {
	if len(c.notifications) > 0 {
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

// isDirect reports whether the connection has its own server session, rather than going through a
// pooler. A pooler reports a fake process ID at startup, because it has to route cancel requests.
func (c *postgresConn) isDirect(ctx context.Context) (bool, error) {
	if c.backendPID == "" {
		rows, err := c.query(ctx, "SELECT pg_backend_pid()")
		if err != nil || len(rows) == 0 {
			return false, err
		}

		c.backendPID = string(rows[0][0])
	}

	return c.backendPID == fmt.Sprint(c.PID()), nil
}
