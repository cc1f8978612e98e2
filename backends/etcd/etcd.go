// Package etcd keeps documents as keys of etcd. It uses etcd's JSON gateway, since the gRPC client would cost
// every start of lockrun 4 ms.
//
// The value of a key begins with the document's version, a random word in a line of its own. A write is a transaction on the
// condition that this word is still there. etcd's revisions would not do: they restart if the servers lose their data.
package etcd

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// Store is a backends.Store.
type Store struct {
	backends.HTTP
	name, prefix   string
	user, password string
	timeout        time.Duration
	urls           []string
	at             atomic.Int32 // index of the URL in use
	token          atomic.Value // a string, once logged in
}

// Open does not use the network.
func Open(u *backends.URL, o backends.Options) (backends.Store, error) {
	if err := u.Only("tls", "ca", "cert", "key", "server_name"); err != nil {
		return nil, err
	}
	config, err := u.OptionalTLS()
	switch {
	case err != nil:
		return nil, err
	case len(u.Hosts) == 0:
		return nil, u.Wrong("it names no host", "etcd://h1:2379,h2:2379/lockrun")
	}
	named := *u
	named.Path = cmp.Or(strings.TrimRight(u.Path, "/"), "/lockrun")
	s := &Store{name: named.String(), prefix: named.Path + "/", user: u.User, password: u.Password, timeout: o.WithDefaults().Timeout}
	s.TLS, s.Sign, s.Help = config, s.sign, s.help
	scheme := "http://"
	if config != nil {
		scheme = "https://"
	}
	for _, addr := range u.Addrs("2379") {
		s.urls = append(s.urls, scheme+addr)
	}
	return s, nil
}

func (s *Store) Name() string { return s.name }

func (s *Store) help(status int, _ string) string {
	switch status {
	case http.StatusBadRequest:
		return "check user and password"
	case http.StatusForbidden:
		return "let the user's role read and write: etcdctl role grant-permission ROLE readwrite --prefix " + s.prefix
	case http.StatusPreconditionFailed:
		return "leave the user out of the URL, or enable authentication in etcd"
	case http.StatusNotFound:
		return "lockrun needs etcd 3.4 or later, with its JSON gateway"
	case http.StatusTooManyRequests:
		return "if its database is full, compact and defragment it, and disarm the alarm"
	}
	return "check that most of the servers are running and can reach each other"
}

// sign adds the token of the login. The servers forget tokens that were not used for some minutes.
func (s *Store) sign(r *http.Request, _ []byte, _ time.Time) error {
	const login = "/v3/auth/authenticate"
	if s.user == "" || r.URL.Path == login {
		return nil
	}
	token, _ := s.token.Load().(string)
	if token == "" {
		var got struct{ Token string }
		_, err := s.Ask(r.Context(), "POST", r.URL.Scheme+"://"+r.URL.Host+login, nil, object{"name": s.user, "password": s.password}, &got)
		if err != nil {
			return err
		}
		token = got.Token
		s.token.Store(token)
	}
	r.Header.Set("Authorization", token)
	return nil
}

type object = map[string]any

type keyValue struct{ Key, Value []byte }

type reply struct {
	Succeeded bool
	KVs       []keyValue
	Responses []struct {
		Range struct{ KVs []keyValue } `json:"response_range"`
	}
}

func (s *Store) url() string { return s.urls[int(s.at.Load())%len(s.urls)] }

// ask tries the next server if one does not answer within its share of the time.
func (s *Store) ask(ctx context.Context, what string, body any) (r *reply, now time.Time, err error) {
	for try := 0; try <= len(s.urls) && ctx.Err() == nil && !backends.IsPermanent(err); try++ {
		at := s.at.Load()
		bounded, cancel := context.WithTimeout(ctx, s.timeout/time.Duration(len(s.urls)))
		r = &reply{}
		a, failed := s.Ask(bounded, "POST", s.url()+"/v3/kv/"+what, nil, body, r, http.StatusUnauthorized)
		cancel()
		switch {
		case failed != nil:
			err = failed
			s.at.CompareAndSwap(at, at+1)
		case a.Status == http.StatusUnauthorized:
			err = &backends.Error{Err: errors.New("it does not accept the login"), Remedy: "check user and password"}
			s.token.Store("")
		default:
			return r, a.Now, nil
		}
	}
	return nil, now, cmp.Or(err, ctx.Err())
}

// all sends one kind of request for many names. A transaction holds at most 128 requests.
func (s *Store) all(ctx context.Context, kind string, names []string) (found []backends.Item, first time.Time, err error) {
	for some := range slices.Chunk(names, 128) {
		requests := make([]object, len(some))
		for i, name := range some {
			requests[i] = object{kind: object{"key": []byte(s.prefix + name)}}
		}
		r, now, err := s.ask(ctx, "txn", object{"success": requests})
		if err != nil {
			return nil, now, err
		}
		if first.IsZero() {
			first = now
		}
		found = append(found, s.items(r)...)
	}
	return found, first, nil
}

func (s *Store) items(r *reply) (all []backends.Item) {
	for _, one := range r.Responses {
		for _, kv := range one.Range.KVs {
			version, data := backends.Unstamp(kv.Value)
			all = append(all, backends.Item{Name: string(kv.Key[len(s.prefix):]), Version: version, Data: data})
		}
	}
	return all
}

func (s *Store) Load(ctx context.Context, names ...string) ([]backends.Item, time.Time, error) {
	found, now, err := s.all(ctx, "request_range", names)
	return backends.InOrder(names, found), now, err
}

func (s *Store) Delete(ctx context.Context, names ...string) error {
	_, _, err := s.all(ctx, "request_delete_range", names)
	return err
}

// Swap compares a prefix of the value. etcd has no such test, but a value that starts with "version\n" sorts between "version"
// and "version\v".
func (s *Store) Swap(ctx context.Context, name, version string, data []byte) (backends.Item, time.Time, error) {
	key := []byte(s.prefix + name)
	same := []object{{"key": key, "target": "CREATE", "create_revision": 0}}
	if version != "" {
		same = []object{
			{"key": key, "target": "VALUE", "result": "GREATER", "value": []byte(version)},
			{"key": key, "target": "VALUE", "result": "LESS", "value": []byte(version + "\v")}}
	}
	is := backends.Item{Name: name, Data: data}
	var value []byte
	is.Version, value = backends.Stamp(data)
	r, now, err := s.ask(ctx, "txn", object{"compare": same,
		"success": []object{{"request_put": object{"key": key, "value": value}}},
		"failure": []object{{"request_range": object{"key": key}}}})
	if err != nil || r.Succeeded {
		return is, now, err
	}
	there := backends.InOrder([]string{name}, s.items(r))[0]
	if there.Version == is.Version { // it was written at the first try, whose answer was lost
		return is, now, nil
	}
	return there, now, backends.ErrConflict
}

func (s *Store) List(ctx context.Context, prefix string) (names []string, err error) {
	first := []byte(s.prefix + prefix)
	r, _, err := s.ask(ctx, "range", object{"key": first, "range_end": append(slices.Clone(first), 0xff), "keys_only": true})
	if err != nil {
		return nil, err
	}
	for _, kv := range r.KVs {
		names = append(names, string(kv.Key[len(s.prefix):]))
	}
	return names, nil
}

// Watch implements backends.Watcher. It looks at the document when the server has begun to watch.
func (s *Store) Watch(ctx context.Context, name, version string) error {
	text, err := json.Marshal(object{"create_request": object{"key": []byte(s.prefix + name)}})
	if err != nil {
		return err
	}
	body, err := s.Stream(ctx, "POST", s.url()+"/v3/watch", nil, text)
	if err != nil {
		return err
	}
	defer body.Close()
	for in := json.NewDecoder(body); ; {
		var r struct {
			Result struct {
				Created bool
				Events  []json.RawMessage
			}
		}
		if err := in.Decode(&r); err != nil {
			return backends.Unreachable(ctx, s.url(), err)
		}
		if len(r.Result.Events) > 0 {
			return nil
		}
		if items, _, err := s.Load(ctx, name); err != nil || items[0].Version != version {
			return err
		}
	}
}

// Doctor implements backends.Doctor.
func (s *Store) Doctor(ctx context.Context) []backends.Check {
	return append(backends.CheckWrites(ctx, s, "never"), s.checkCompaction(ctx), backends.CheckServers(s, len(s.urls), func(i int) error {
		ctx, cancel := context.WithTimeout(ctx, s.timeout/2)
		defer cancel()
		_, err := s.Do(ctx, "GET", s.urls[i]+"/health", nil, nil)
		return err
	}))
}

// checkCompaction asks for the first revision. By default etcd keeps them all, until it is full and refuses everybody's writes.
func (s *Store) checkCompaction(ctx context.Context) backends.Check {
	_, _, err := s.ask(ctx, "range", object{"key": []byte(s.prefix), "revision": 1})
	if err != nil && strings.Contains(err.Error(), "compacted") {
		return backends.Checked(s, "compaction", "old revisions are removed", nil)
	}
	c := backends.Checked(s, "compaction", "no old revision has been removed yet, and each heartbeat adds one", err)
	c.Remedy = cmp.Or(c.Remedy, "run etcd with --auto-compaction-retention=1h, or it will fill up")
	return c
}
