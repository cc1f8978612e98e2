package zookeeper

import (
	"cmp"
	"context"
	"encoding/binary"
	"encoding/json"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/layout0"
)

// oldNodes reads layout 0, the data of release 0.1.0. Its nodes hold JSON, with times in
// microseconds:
//
//	keys/KEY               the key's state
//	keys/KEY/lease-OWNER   exists while the holder's session is alive
//	keys/KEY/runs/N        a record; likewise refused/N
//	keys/KEY/ids/HH/ID     attempts and done-mark
type oldNodes struct {
	store   *Store
	timeout time.Duration
	paths   map[string]string // by key
	now     time.Time         // the leader's clock at the last response
}

type oldState struct {
	Format int `json:"lockrun"`
	Key    string
	Token  int64
	Starts int
	Pause  *struct {
		By, Reason string
		At, Until  int64
	}
	Slots []struct {
		Slot, PID, Attempt           int
		Owner, Holder, Host          string
		RunID                        string `json:"run_id"`
		Token, At, TTL, Hold, Waited int64
		Released, Recorded           bool
	}
}

// Layout0 gives lockrun migrate access to the data of release 0.1.0.
func (s *Store) Layout0(timeout time.Duration) layout0.Source {
	return &oldNodes{store: s, timeout: timeout, paths: map[string]string{}}
}

// queryEach sends one request per path, and passes each response's body to each. It skips missing
// nodes.
func (o *oldNodes) queryEach(ctx context.Context, paths []string, question func(path string) request,
	each func(path string, body []byte) error) error {
	for some := range slices.Chunk(paths, layout0.Batch) {
		questions := make([]request, len(some))
		for i, path := range some {
			questions[i] = question(path)
		}

		ctx, cancel := context.WithTimeout(ctx, o.timeout)
		answers, now, err := o.store.read(ctx, questions...)
		cancel()
		if err != nil {
			return err
		}

		o.now = now
		for i, a := range answers {
			if a.code != 0 {
				continue
			}
			if err := each(some[i], a.body); err != nil {
				return err
			}
		}
	}
	return nil
}

func asking(op int32) func(string) request {
	return func(path string) request { return readRequest(op, path, 0) }
}

// below returns the paths of the nodes' children.
func (o *oldNodes) below(ctx context.Context, paths ...string) (all []string, err error) {
	err = o.queryEach(ctx, paths, asking(opChildren), func(path string, body []byte) error {
		for _, name := range children(body) {
			all = append(all, path+"/"+name)
		}
		return nil
	})
	return all, err
}

func decodeOld(path string, body []byte, into any) error {
	data, _ := cutString(body)
	if err := json.Unmarshal(data, into); err != nil {
		return layout0.Damaged("the node " + path)
	}
	return nil
}

func (o *oldNodes) Found(ctx context.Context) (found bool, err error) {
	err = o.queryEach(ctx, []string{o.store.path("keys")}, asking(opExists), func(string, []byte) error {
		found = true
		return nil
	})
	return found, err
}

// Fence prevents the old release from creating keys, and then from creating leases. Running jobs
// can still release their leases, because that only creates nodes deeper in the tree.
func (o *oldNodes) Fence(ctx context.Context) error {
	if err := o.forbidChildren(ctx, o.store.path("keys")); err != nil {
		return err
	}

	keys, err := o.below(ctx, o.store.path("keys"))
	if err != nil {
		return err
	}
	return o.forbidChildren(ctx, keys...)
}

// forbidChildren removes the CREATE permission from every ACL entry of the nodes, and keeps the
// other permissions.
func (o *oldNodes) forbidChildren(ctx context.Context, paths ...string) error {
	const opGetACL, opSetACL, mayCreate = 6, 7, 4

	lists := map[string][]byte{}
	getACL := func(path string) request { return request{op: opGetACL, body: appendString(nil, path)} }
	err := o.queryEach(ctx, paths, getACL, func(path string, body []byte) error {
		list := body[:max(0, len(body)-statSize)]
		for entry := list[min(4, len(list)):]; len(entry) >= 4; { // each entry has permissions, scheme and ID
			binary.BigEndian.PutUint32(entry, binary.BigEndian.Uint32(entry)&^mayCreate)
			_, entry = cutString(entry[4:])
			_, entry = cutString(entry)
		}
		lists[path] = list
		return nil
	})
	if err != nil {
		return err
	}

	paths = slices.DeleteFunc(paths, func(path string) bool { return lists[path] == nil })
	setACL := func(path string) request {
		return request{op: opSetACL, body: appendInt32(append(appendString(nil, path), lists[path]...), anyVersion)}
	}
	return o.queryEach(ctx, paths, setACL, func(string, []byte) error { return nil })
}

// Keys lists the lease nodes before it reads the states, so that if a run's lease node is gone, the
// state includes that run's last write.
func (o *oldNodes) Keys(ctx context.Context) (all []layout0.Key, err error) {
	paths, err := o.below(ctx, o.store.path("keys"))
	if err != nil {
		return nil, err
	}
	nodes, err := o.below(ctx, paths...)
	if err != nil {
		return nil, err
	}
	slices.Sort(nodes)

	err = o.queryEach(ctx, paths, asking(opGet), func(path string, body []byte) error {
		var state oldState
		err := decodeOld(path, body, &state)
		if err != nil || state.Format != 1 {
			return layout0.Damaged("the node " + path)
		}

		o.paths[state.Key] = path
		all = append(all, state.key(mtime(body), o.now, func(owner string) bool {
			_, found := slices.BinarySearch(nodes, path+"/lease-"+owner)
			return found
		}))
		return nil
	})
	return all, err
}

// key converts s to a layout0.Key. Lease expiry times are estimates, because only the leader knows
// when a session expires.
func (s oldState) key(written, now time.Time, alive func(owner string) bool) layout0.Key {
	k := layout0.Key{Name: s.Key, Token: s.Token, Starts: s.Starts}
	if p := s.Pause; p != nil {
		k.Pause = &layout0.Pause{By: p.By, Reason: p.Reason, At: layout0.Micros(p.At), Until: layout0.Micros(p.Until)}
	}

	for _, l := range s.Slots {
		lease := layout0.Lease{
			Slot: l.Slot, Token: l.Token, Attempt: l.Attempt, RunID: l.RunID, Holder: l.Holder, Host: l.Host, PID: l.PID,
			Waited: layout0.Duration(l.Waited), At: cmp.Or(layout0.Micros(l.At), written), Hold: layout0.Micros(l.Hold),
			Live: !l.Released && alive(l.Owner), Recorded: l.Released || l.Recorded,
		}
		renewed := lease.At
		if lease.Live {
			renewed = now
		}
		lease.Expires = renewed.Add(layout0.Duration(l.TTL))
		k.Leases = append(k.Leases, lease)
	}
	return k
}

func (o *oldNodes) Records(ctx context.Context, key string) (all []layout0.Record, err error) {
	paths, err := o.below(ctx, o.paths[key]+"/runs", o.paths[key]+"/refused")
	if err != nil {
		return nil, err
	}

	err = o.queryEach(ctx, paths, asking(opGet), func(path string, body []byte) error {
		var r backends.Record
		err := decodeOld(path, body, &r)
		all = append(all, layout0.Record{Record: r})
		return err
	})
	return all, err
}

func (o *oldNodes) Marks(ctx context.Context, key string, each func([]layout0.Mark) error) error {
	dirs, err := o.below(ctx, o.paths[key]+"/ids")
	if err != nil {
		return err
	}

	for _, dir := range dirs {
		paths, err := o.below(ctx, dir)
		if err != nil {
			return err
		}

		var marks []layout0.Mark
		err = o.queryEach(ctx, paths, asking(opGet), func(path string, body []byte) error {
			var m struct {
				ID       string
				Attempts int
				At, Done int64
			}
			err := decodeOld(path, body, &m)
			marks = append(marks, layout0.Mark{RunID: m.ID, Attempts: m.Attempts, At: layout0.Micros(m.At), Done: layout0.Micros(m.Done)})
			return err
		})
		if err != nil {
			return err
		}
		if err := each(marks); err != nil {
			return err
		}
	}
	return nil
}
