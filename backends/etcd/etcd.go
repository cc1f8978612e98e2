// Package etcd stores documents as etcd keys. It uses etcd's JSON gateway, because linking the gRPC
// client would slow down lockrun's startup for every store.
//
// The first line of each value is the document's version, a random string. A write is a transaction
// that succeeds only if that line is unchanged. etcd's revisions cannot serve as versions, because
// they restart if the cluster loses its data.
package etcd

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/internal/logins"
	"github.com/lockrun/lockrun/backends/internal/poll"
	"github.com/lockrun/lockrun/backends/internal/scheme"
	"github.com/lockrun/lockrun/internal/storekit/documents"
	"github.com/lockrun/lockrun/internal/storekit/httpclient"
)

// Store is a [backends.Store] that uses an etcd cluster.
type Store struct {
	httpclient.HTTP
	name, prefix string
	user         string
	gate         *logins.Gate
	timeout      time.Duration
	urls         []string
	at           atomic.Int32 // index of the URL in use
	reached      atomic.Bool  // the member at that index has responded
	token        atomic.Value // the auth token, a string
	watches      poll.Watches
}

// Open returns the store for an etcd:// URL. It does not use the network.
func Open(u *backends.URL, o backends.Options) (backends.Store, error) {
	if err := scheme.Check(u, "etcd"); err != nil {
		return nil, err
	}

	if err := u.Only("tls", "ca", "cert", "key", "server_name"); err != nil {
		return nil, err
	}
	config, err := u.OptionalTLS()
	switch {
	case err != nil:
		return nil, err
	case len(u.Hosts) == 0:
		return nil, u.Wrong("the URL has no host", "etcd://h1:2379,h2:2379/lockrun")
	}
	named := *u
	named.Path = cmp.Or(strings.TrimRight(u.Path, "/"), "/lockrun")
	s := &Store{name: named.String(), prefix: named.Path + "/", user: u.User, gate: logins.New(u), timeout: o.WithDefaults().Timeout}
	s.TLS, s.Sign, s.Help = config, s.sign, s.help
	s.Connections = poll.ForRequests(o.Connections)
	s.Direct = config == nil // a proxy would see the password; etcdctl ignores HTTP_PROXY too

	protocol := "http://"
	if config != nil {
		protocol = "https://"
	}
	for _, addr := range u.Addrs("2379") {
		s.urls = append(s.urls, protocol+addr)
	}
	return s, nil
}

// Name implements backends.Store.
func (s *Store) Name() string { return s.name }

// all sends a request of the given kind for each name, in transactions of at most 128 requests,
// which is etcd's default limit.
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

func (s *Store) item(kv keyValue) backends.Item {
	version, data := documents.Unstamp(kv.Value)
	return backends.Item{Name: strings.TrimPrefix(string(kv.Key), s.prefix), Version: version, Data: data}
}

func (s *Store) items(r *reply) (all []backends.Item) {
	for _, kv := range r.KVs {
		all = append(all, s.item(kv))
	}
	for _, one := range r.Responses {
		for _, kv := range one.Range.KVs {
			all = append(all, s.item(kv))
		}
	}
	return all
}

// Load implements backends.Store.
func (s *Store) Load(ctx context.Context, names ...string) ([]backends.Item, time.Time, error) {
	if len(names) == 1 { // avoid a transaction, which the gateway converts more slowly
		r, now, err := s.ask(ctx, "range", object{"key": []byte(s.prefix + names[0])})
		return documents.InOrder(names, s.items(r)), now, err
	}

	found, now, err := s.all(ctx, "request_range", names)
	return documents.InOrder(names, found), now, err
}

// Delete implements backends.Store.
func (s *Store) Delete(ctx context.Context, names ...string) error {
	_, _, err := s.all(ctx, "request_delete_range", names)
	return err
}

// hasVersion returns the transaction conditions that hold if key has the given version.
//
// etcd cannot compare a prefix of a value, so the conditions test a range instead: a value that
// starts with "version\n" sorts between "version" and "version\v".
func hasVersion(key []byte, version string) []object {
	if version == "" {
		return []object{{"key": key, "target": "CREATE", "create_revision": 0}}
	}

	return []object{
		{"key": key, "target": "VALUE", "result": "GREATER", "value": []byte(version)},
		{"key": key, "target": "VALUE", "result": "LESS", "value": []byte(version + "\v")}}
}

// ifVersion executes request if key has the given version and the further conditions hold.
// Otherwise it reads the key.
func (s *Store) ifVersion(ctx context.Context, key []byte, version string, request object, further ...object) (*reply, time.Time, error) {
	conditions := append(hasVersion(key, version), further...)
	read := object{"request_range": object{"key": key}}

	return s.ask(ctx, "txn", object{"compare": conditions, "success": []object{request}, "failure": []object{read}})
}

// Swap implements backends.Store.
func (s *Store) Swap(ctx context.Context, name, version string, data []byte) (backends.Item, time.Time, error) {
	return s.swap(ctx, name, version, data)
}

// CreateIf implements backends.Creator.
func (s *Store) CreateIf(ctx context.Context, name string, data []byte, other backends.Item) (backends.Item, time.Time, error) {
	created, now, err := s.swap(ctx, name, "", data, hasVersion([]byte(s.prefix+other.Name), other.Version)...)
	if err != nil {
		return backends.Item{}, now, err
	}

	return created, now, nil
}

func (s *Store) swap(ctx context.Context, name, version string, data []byte, further ...object) (backends.Item, time.Time, error) {
	key := []byte(s.prefix + name)
	mine, value := documents.Stamp(data)

	r, now, err := s.ifVersion(ctx, key, version, object{"request_put": object{"key": key, "value": value}}, further...)
	if err != nil || r.Succeeded {
		return backends.Item{Name: name, Version: mine, Data: data}, now, err
	}

	found := documents.InOrder([]string{name}, s.items(r))[0]
	if found.Version == mine { // an earlier attempt succeeded, but its response was lost
		return found, now, nil
	}

	return found, now, backends.ErrConflict
}

// Remove implements backends.Remover.
func (s *Store) Remove(ctx context.Context, name, version string) error {
	key := []byte(s.prefix + name)

	r, _, err := s.ifVersion(ctx, key, version, object{"request_delete_range": object{"key": key}})
	if err == nil && len(s.items(r)) > 0 {
		return backends.ErrConflict
	}

	return err
}

// List implements backends.Store. It reads the names in pages to limit the size of each response.
func (s *Store) List(ctx context.Context, prefix string) (names []string, err error) {
	const pageSize = 10_000

	for after := ""; ; after = names[len(names)-1] {
		page, err := s.ListFrom(ctx, prefix, after, pageSize)
		names = append(names, page...)

		if err != nil || len(page) < pageSize {
			return names, err
		}
	}
}

// ListFrom implements backends.Pager.
func (s *Store) ListFrom(ctx context.Context, prefix, after string, limit int) (names []string, err error) {
	first, end := s.prefix+max(prefix, after+"\x00"), s.prefix+prefix+"\xff"
	if first >= end {
		return nil, nil
	}

	r, _, err := s.ask(ctx, "range", object{"key": []byte(first), "range_end": []byte(end), "limit": limit, "keys_only": true})
	if err != nil {
		return nil, err
	}

	for _, kv := range r.KVs {
		names = append(names, s.item(kv).Name)
	}

	return names, nil
}
