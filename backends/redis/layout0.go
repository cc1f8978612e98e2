package redis

import (
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"slices"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/layout0"
	"github.com/lockrun/lockrun/internal/storekit/parallel"
	"github.com/lockrun/lockrun/internal/storekit/reword"
)

// oldKeys reads layout 0 (the format of release 0.1.0), which spreads lock keys over 256 hash tags.
// Each Redis key is PREFIX{xx}: followed by one of:
//
//	keys        a set of the tag's lock keys
//	lease:KEY   a hash with token, starts, pause and slots
//	runs:KEY    a sorted set of run records
//	skips:KEY   a list of records of skipped runs
//	done:KEY    a sorted set of run ids, scored by the time of success
//	tries:KEY   a sorted set of run ids, with their attempts in the score
type oldKeys struct {
	store   *Store
	timeout time.Duration
}

const oldTags = 256

// fenceScript copies a tag's set of lock keys to a new name and replaces the original with a
// string. The old release's grants and pauses then fail, because they first add to that set, while
// its renewals and releases still work. The script needs only permissions that the old or the
// current release already needs.
const fenceScript = `if type(redis.pcall('GET', KEYS[1])) == 'string' then return 0 end
for _, key in ipairs(redis.call('SMEMBERS', KEYS[1])) do redis.call('SADD', KEYS[2], key) end
redis.call('SET', KEYS[1], 'migrated: upgrade lockrun')
return 1`

// Layout0 gives lockrun migrate access to the data of release 0.1.0. It returns nil if the store
// cannot have such data.
func (s *Store) Layout0(timeout time.Duration) layout0.Source {
	if strings.ContainsAny(s.prefix, "{}") { // the old release rejected such prefixes
		return nil
	}
	return &oldKeys{store: s, timeout: timeout}
}

// explainOldACL turns a denied PERSIST or GET into a version error if the server has layout 0 data.
// The old release's ACL lacks both commands, and its jobs may still be running, so the denial must
// not count as an outage.
func (s *Store) explainOldACL(ctx context.Context, err error) error {
	refusal, explained := errors.AsType[*backends.Error](err)
	old := s.Layout0(time.Minute) // ctx sets the effective deadline
	denied := refused(err, "the 'persist' command") || refused(err, "the 'get' command")
	if !explained || old == nil || !denied {
		return err
	}
	if found, _ := old.Found(ctx); !found {
		return err
	}

	return &backends.Error{Err: reword.Wrap(refusal.Err.Error(), backends.ErrVersion),
		Remedy: refusal.Remedy + "; then run lockrun migrate", Permanent: true}
}

func oldTag(key string) int {
	h := fnv.New32a()
	h.Write([]byte(key))
	sum := h.Sum32()
	return int((sum ^ sum>>8 ^ sum>>16 ^ sum>>24) % oldTags)
}

func (o *oldKeys) at(tag int, name string) string {
	return fmt.Sprintf("%s{%02x}:%s", o.store.prefix, tag, name)
}

func (o *oldKeys) do(ctx context.Context, tag int, commands ...[]any) ([]any, error) {
	ctx, cancel := context.WithTimeout(ctx, o.timeout)
	defer cancel()

	if o.store.kind == "cluster" {
		return o.store.do(ctx, fmt.Sprintf("{%02x}", tag), commands...)
	}
	return o.store.do(ctx, "", commands...)
}

// onAllTags runs command on the Redis key called name under every tag. Error replies are returned
// as elements of the slice.
func (o *oldKeys) onAllTags(ctx context.Context, command, name string) ([]any, error) {
	ctx, cancel := context.WithTimeout(ctx, o.timeout)
	defer cancel()

	commands := make([][]any, oldTags)
	for tag := range commands {
		commands[tag] = []any{command, o.at(tag, name)}
	}
	return o.store.doSpread(ctx, commands...)
}

// Found uses a single EXISTS if possible. It falls back to one command per tag in a cluster, which
// rejects cross-slot commands, and if EXISTS is denied, because outside a cluster runs do not need
// that permission.
func (o *oldKeys) Found(ctx context.Context) (bool, error) {
	if o.store.kind != "cluster" {
		exists := []any{"EXISTS"}
		for tag := range oldTags {
			exists = append(exists, o.at(tag, "keys"))
		}

		got, err := o.do(ctx, 0, exists)
		if !refused(err, "NOPERM") && !refused(err, "CROSSSLOT") {
			return err == nil && got[0] != int64(0), err
		}
	}

	got, err := o.onAllTags(ctx, "GET", "keys")
	if err == nil && refused(asError(got[0]), "the 'get' command") { // the old release's ACL lacks GET
		got, err = o.onAllTags(ctx, "EXISTS", "keys")
	}

	for _, answer := range got {
		switch replyErr, failed := answer.(error); {
		case refused(replyErr, "to run the"):
			err = &backends.Error{Err: replyErr, Remedy: o.store.grant(nil), Permanent: true}
		case answer == nil, answer == int64(0), refused(replyErr, "NOPERM"): // NOPERM: the ACL covers only some keys
		case !failed, refused(replyErr, "WRONGTYPE"):
			return true, nil
		default:
			err = replyErr
		}
	}
	return false, err
}

func (o *oldKeys) Fence(ctx context.Context) error {
	return parallel.Each(oldTags, func(tag int) error {
		_, err := o.do(ctx, tag, []any{"EVAL", fenceScript, "2", o.at(tag, "keys"), o.at(tag, "keys-fenced")})
		return err
	})
}

func (o *oldKeys) Keys(ctx context.Context) ([]layout0.Key, error) {
	found, err := o.Found(ctx)
	if !found {
		return nil, err
	}

	byTag := make([][]layout0.Key, oldTags)
	err = parallel.Each(oldTags, func(tag int) (err error) {
		byTag[tag], err = o.keysOf(ctx, tag)
		return err
	})
	return slices.Concat(byTag...), err
}

func (o *oldKeys) keysOf(ctx context.Context, tag int) (all []layout0.Key, err error) {
	got, err := o.do(ctx, tag, []any{"SMEMBERS", o.at(tag, "keys")})
	if refused(err, "WRONGTYPE") {
		got, err = o.do(ctx, tag, []any{"SMEMBERS", o.at(tag, "keys-fenced")})
	}
	if err != nil {
		return nil, err
	}

	for names := range slices.Chunk(oldTexts(got[0]), layout0.Batch) {
		commands := [][]any{{"TIME"}}
		for _, name := range names {
			commands = append(commands, []any{"HGETALL", o.at(tag, "lease:"+name)})
		}
		got, err := o.do(ctx, tag, commands...)
		if err != nil {
			return nil, err
		}
		now, err := clock(got[0])
		if err != nil {
			return nil, err
		}

		for i, name := range names {
			k, ok := oldKey(name, oldTexts(got[i+1]), now)
			if !ok {
				return nil, layout0.Damaged(fmt.Sprintf("the hash %q", o.at(tag, "lease:"+name)))
			}
			all = append(all, k)
		}
	}
	return all, nil
}

func oldTexts(answer any) (all []string) {
	list, _ := answer.([]any)
	for _, text := range list {
		all = append(all, fmt.Sprint(text))
	}
	return all
}

// walk reads one of key's lists or sorted sets, and calls each for every page.
func (o *oldKeys) walk(ctx context.Context, command, kind, key string, each func([]string) error, options ...any) error {
	tag := oldTag(key)
	for first := 0; ; first += layout0.Batch {
		words := []any{command, o.at(tag, kind+key), first, first + layout0.Batch - 1}
		got, err := o.do(ctx, tag, append(words, options...))
		if err != nil {
			return err
		}

		page := oldTexts(got[0])
		err = each(page)
		if err != nil || len(page) < layout0.Batch {
			return err
		}
	}
}

func (o *oldKeys) Records(ctx context.Context, key string) (all []layout0.Record, err error) {
	add := func(page []string) error {
		for _, text := range page {
			r, ok := oldRecord(key, text)
			if !ok {
				return layout0.Damaged(fmt.Sprintf("the record %.40q of %q", text, key))
			}
			all = append(all, r)
		}
		return nil
	}

	if err := o.walk(ctx, "ZRANGE", "runs:", key, add); err != nil {
		return nil, err
	}
	err = o.walk(ctx, "LRANGE", "skips:", key, add)
	return all, err
}

func (o *oldKeys) Marks(ctx context.Context, key string, each func([]layout0.Mark) error) error {
	read := func(kind string, mark func(id string, score int64) layout0.Mark) error {
		return o.walk(ctx, "ZRANGE", kind, key, func(page []string) error {
			var marks []layout0.Mark
			for i := 0; i+1 < len(page); i += 2 {
				marks = append(marks, mark(page[i], oldScore(page[i+1])))
			}
			return each(marks)
		}, "WITHSCORES")
	}

	err := read("done:", func(id string, at int64) layout0.Mark {
		return layout0.Mark{RunID: id, Attempts: 1, At: layout0.Micros(at), Done: layout0.Micros(at)}
	})
	if err != nil {
		return err
	}
	return read("tries:", func(id string, score int64) layout0.Mark { // score is seconds<<20 | attempts
		return layout0.Mark{RunID: id, Attempts: int(score % (1 << 20)), At: time.Unix(score>>20, 0).UTC()}
	})
}
