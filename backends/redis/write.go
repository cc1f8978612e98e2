package redis

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/internal/manual"
	"github.com/lockrun/lockrun/internal/storekit/documents"
	"github.com/lockrun/lockrun/internal/storekit/notification"
	"github.com/lockrun/lockrun/internal/storekit/replication"
)

// swap is the compare-and-swap script. It returns the server's time and, on a conflict, the current
// document. A conflict is a version mismatch on the document or on the optional KEYS[3].
//
// The server may reject any command, so SET is the last command that must succeed; notifying the
// watchers is best effort. Every write adds the name to the index, which repairs a deleted index.
//
// The script is sent in full, because EVALSHA would save the server only 2% and would need a
// fallback after a restart.
const swap = "local time = redis.call('TIME')\n" + swapBody

// swapWithoutTime is swap for servers that forbid TIME in scripts.
const swapWithoutTime = "local time = 0\n" + swapBody

const swapBody = `local version, name, value, twin, notice, other = unpack(ARGV)
local function differs(is, version) return (is and string.match(is, '^[^\n]*') or '') ~= version or is == '' end
local is = redis.call('GET', KEYS[1])
if differs(is, version) or other and differs(redis.call('GET', KEYS[3]), other) then
  redis.call('PERSIST', KEYS[1])
  return {time, is}
end
if not is and twin ~= '' and type(redis.pcall('GET', twin)) == 'string' then
  return redis.error_reply('TWIN exists')
end
if KEYS[2] then redis.call('ZADD', KEYS[2], 0, name) end
redis.call('SET', KEYS[1], value)
redis.pcall('PUBLISH', KEYS[1], notice)
return {time}`

// remove is a script that atomically deletes a document and its index entry, so that a concurrently
// recreated document stays in the index. If a version is given and does not match, the script
// deletes nothing and returns 0.
const remove = `local name, version = ARGV[1], ARGV[2]
local is = version and redis.call('GET', KEYS[1])
if is and string.match(is, '^[^\n]*') ~= version then return 0 end
redis.call('DEL', KEYS[1])
redis.call('ZREM', KEYS[2], name)
redis.pcall('PUBLISH', KEYS[1], '')
return 1`

// slotIsMoving is the error reply to a script whose two keys are on different nodes during a slot
// migration.
const slotIsMoving = "TRYAGAIN"

func isKeyDocument(name string) bool { return strings.HasPrefix(name, "k/") }

// twin returns the Redis key that a lock's main document would have under the other URL scheme
// (redis:// or redis+cluster://), or "" for any other document. A server may accept both schemes,
// which would give one key two independent locks. A real cluster rejects the script's read of the
// twin, and the script ignores that error.
func (s *Store) twin(name string) string {
	switch {
	case !isKeyDocument(name):
		return ""
	case s.kind == "cluster":
		return s.prefix + name
	}

	return s.prefix + clusterTag(name) + name
}

func (s *Store) otherScheme() string {
	if s.kind == "cluster" {
		return "redis://"
	}

	return "redis+cluster://"
}

// Swap implements [backends.Store].
func (s *Store) Swap(ctx context.Context, name, version string, data []byte) (backends.Item, time.Time, error) {
	return s.swap(ctx, name, version, data, nil)
}

// CreateIf implements [backends.Creator]. It is unsupported in a cluster, where other may be on a
// different node.
func (s *Store) CreateIf(ctx context.Context, name string, data []byte, other backends.Item) (backends.Item, time.Time, error) {
	if s.kind == "cluster" {
		return backends.Item{}, time.Time{}, errors.ErrUnsupported
	}

	created, now, err := s.swap(ctx, name, "", data, &other)
	if err != nil {
		return backends.Item{}, now, err
	}

	return created, now, nil
}

// swap implements Swap and CreateIf. If other is not nil, its version must match too.
func (s *Store) swap(ctx context.Context, name, version string, data []byte, other *backends.Item) (backends.Item, time.Time, error) {
	mine, stamped := documents.Stamp(data)
	written := backends.Item{Name: name, Version: mine, Data: data}

	keys, args := s.swapArguments(ctx, version, written, stamped)
	if other != nil {
		keys = append(keys, s.at(other.Name))
		args = append(args, other.Version)
	}

	got, err := s.sendSwap(ctx, name, version, keys, args)
	if refused(err, "TWIN exists") {
		err = backends.Permanent("this key has already been used on this server with the incompatible URL scheme "+s.otherScheme(),
			"use the same URL scheme on all hosts; if all hosts must keep this URL, follow "+manual.Replace+
				", and in its step 2 delete the Redis key "+s.twin(name))
	}
	if err != nil {
		return backends.Item{}, time.Time{}, err
	}

	answer, _ := got[0].([]any)
	if len(answer) == 0 {
		return backends.Item{}, time.Time{}, errNotRedis
	}

	now, err := clock(answer[0])
	if len(answer) > 1 && err == nil {
		if found := item(name, answer[1]); found.Version != mine {
			replication.NoteRead(ctx, s.needsRewrite)
			return found, now, backends.ErrConflict
		}

		// This write succeeded earlier, and its reply was lost. WAIT covers only the writes of its
		// own connection, so the document must be written again.
		if len(got) > 1 {
			return s.swap(ctx, name, mine, data, nil)
		}
	}

	if len(got) > 1 && err == nil {
		err = s.confirmed(got[1])
	}

	return written, now, err
}

// needsRewrite is the store's replication.Check. A write stays visible on the master even if WAIT
// did not confirm it.
func (s *Store) needsRewrite(context.Context) bool { return s.replicas > 0 }

// waitCommand returns a WAIT command that waits up to 500 ms for the replicas.
func (s *Store) waitCommand() []any { return []any{"WAIT", s.replicas, 500} }

// confirmed returns an error unless the reply to waitCommand shows that enough replicas
// acknowledged the write.
func (s *Store) confirmed(answer any) error {
	n, _ := answer.(int64)
	if int(n) >= s.replicas {
		return nil
	}

	return &backends.Error{
		Err:    fmt.Errorf("only %d of %d replicas confirmed the write", n, s.replicas),
		Remedy: "check the replicas, or lower wait_replicas",
	}
}

// swapArguments returns the keys and arguments with which the swap script replaces version by
// written, whose stored form is stamped.
func (s *Store) swapArguments(ctx context.Context, version string, written backends.Item, stamped []byte) (keys, args []any) {
	name := written.Name
	return []any{s.at(name), s.index(s.tag(name))}, []any{version, name, stamped, s.twin(name), notification.Seal(ctx, version, written)}
}

// sendSwap runs the swap script and returns its reply, followed by the reply to WAIT if replicas
// must acknowledge the write.
func (s *Store) sendSwap(ctx context.Context, name, version string, keys, args []any) ([]any, error) {
	tag := s.tag(name)
	eval := func(keys ...any) ([]any, error) {
		script := func(text string) [][]any {
			commands := [][]any{slices.Concat([]any{"EVAL", text, len(keys)}, keys, args)}
			if s.replicas > 0 && isKeyDocument(name) {
				commands = append(commands, s.waitCommand())
			}
			return commands
		}

		if !s.noScriptTime.Load() {
			got, err := s.do(ctx, tag, script(swap)...)
			if !refused(err, "not allowed from script") {
				return got, err
			}
			s.noScriptTime.Store(true)
		}

		return s.doWithTime(ctx, name, script(swapWithoutTime))
	}

	got, err := eval(keys...)
	if !refused(err, slotIsMoving) {
		return got, err
	}

	if version == "" { // index first: an entry without a document is harmless
		_, err = s.do(ctx, tag, []any{"ZADD", s.index(tag), 0, name})
		if err != nil {
			return nil, err
		}
	}

	return eval(keys[0])
}

// doWithTime sends TIME and then commands, which begin with swapWithoutTime, in one round trip. It
// returns the replies that swap would have given. PERSIST comes first for the same reason as in
// Load.
func (s *Store) doWithTime(ctx context.Context, name string, commands [][]any) ([]any, error) {
	got, err := s.do(ctx, s.tag(name), append([][]any{{"PERSIST", s.at(name)}, {"TIME"}}, commands...)...)
	if err != nil {
		return nil, err
	}

	if answer, _ := got[2].([]any); len(answer) > 0 {
		answer[0] = got[1]
	}
	return got[2:], nil
}

// Delete implements [backends.Store].
func (s *Store) Delete(ctx context.Context, names ...string) error {
	return s.byTag(names, func(tag string, names []string) error {
		var scripts, steps [][]any
		for _, name := range names {
			scripts = append(scripts, []any{"EVAL", remove, 2, s.at(name), s.index(tag), name})
			steps = append(steps, []any{"DEL", s.at(name)}, []any{"ZREM", s.index(tag), name})
		}

		_, err := s.do(ctx, tag, scripts...)
		if refused(err, slotIsMoving) {
			_, err = s.do(ctx, tag, steps...)
		}

		return err
	})
}

// Remove implements [backends.Remover]. It may fail while the document's cluster slot is migrating.
func (s *Store) Remove(ctx context.Context, name, version string) error {
	tag := s.tag(name)

	got, err := s.do(ctx, tag, []any{"EVAL", remove, 2, s.at(name), s.index(tag), name, version})
	if err == nil && got[0] != int64(1) {
		return backends.ErrConflict
	}

	return err
}
