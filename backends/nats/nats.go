// Package nats stores documents in a NATS JetStream key-value bucket.
//
// A bucket is a stream of messages, and a conditional write names the sequence number of the
// message that it replaces. Sequence numbers cannot serve as versions, because they repeat if a
// server loses its newest messages. Each message therefore begins with a random version string, and
// a sequence number is trusted only on the connection that received it.
package nats

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/internal/poll"
	"github.com/lockrun/lockrun/backends/internal/scheme"
	"github.com/lockrun/lockrun/internal/storekit/documents"
	"github.com/lockrun/lockrun/internal/storekit/limiter"
	"github.com/lockrun/lockrun/internal/storekit/parallel"
)

// Store is a [backends.Store] that uses a JetStream key-value bucket.
type Store struct {
	*client
	name, bucket, domain string
	evicting, closed     atomic.Bool
	timeout              time.Duration
	turns                limiter.Turns
	watches              poll.Watches

	mu     sync.Mutex
	places map[string]place // recently seen documents, by name
	spare  *consumer        // the last watch's consumer, kept for reuse
}

// place records the sequence number of a version, and the connection on which it was seen. Caching
// it saves a write one round trip.
type place struct {
	conn    *nats.Conn
	version string
	number  int64
}

// Open returns the store for a nats:// URL. It does not use the network.
func Open(u *backends.URL, o backends.Options) (backends.Store, error) {
	if err := scheme.Check(u, "nats"); err != nil {
		return nil, err
	}

	if err := u.Only("credentials", "domain", "handshake_first", "tls", "ca", "cert", "key", "server_name"); err != nil {
		return nil, err
	}

	const notInNames = "/.*> \t\r\n"
	bucket, domain := strings.Trim(u.Path, "/"), u.Param("domain")
	switch {
	case len(u.Hosts) == 0 || bucket == "" || strings.ContainsAny(bucket, notInNames):
		return nil, u.Wrong("the URL must name a host and a bucket", u.Scheme+"://h1:4222,h2:4222/lockrun")
	case strings.ContainsAny(domain, notInNames):
		return nil, u.Wrong("the domain parameter is not a valid JetStream domain name", "a name like domain=hub")
	}

	c, err := newClient(u, o.WithDefaults().Timeout)
	if err != nil {
		return nil, err
	}

	named := *u
	if u.CurrentPassword() == "" { // the user name is a secret token
		named.User = ""
	}

	s := &Store{client: c, name: named.String(), bucket: bucket, domain: domain, places: map[string]place{}}
	s.timeout, s.turns.Limit, s.watches.Limit = o.WithDefaults().Timeout, maxInFlight, maxConsumers

	return s, nil
}

// Name implements backends.Store.
func (s *Store) Name() string { return s.name }

// Close implements backends.Store.
func (s *Store) Close() error {
	s.closed.Store(true)
	s.conn.Load().Close()

	return nil
}

// Blur implements backends.Blurred. It allows for clock skew between successive leaders of the
// stream.
func (s *Store) Blur() time.Duration { return 500 * time.Millisecond }

// Subjects have dots in place of slashes, and '=' in place of '~', which NATS's own tools do not
// allow in keys.
var toSubject, toName = strings.NewReplacer("/", ".", "~", "="), strings.NewReplacer(".", "/", "=", "~")

func (s *Store) subject(name string) string { return "$KV." + s.bucket + "." + toSubject.Replace(name) }

func (s *Store) remember(name string, at place) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if len(s.places) >= 1024 {
		clear(s.places)
	}

	s.places[name] = at
}

// recall returns the sequence number of a version, if the version was seen on l's connection.
func (s *Store) recall(l link, name, version string) (number int64, known bool) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if version == "" {
		return 0, true
	}

	at := s.places[name]

	return at.number, at.conn == l.Conn && at.version == version
}

// get returns a document and its sequence number. See lastMessage for eager.
func (s *Store) get(l link, name string, eager bool) (is backends.Item, number int64, err error) {
	is.Name = name

	r, err := l.lastMessage(s.subject(name), eager)
	if len(r.Message.Data) > 0 { // an empty message marks a deletion in progress
		is.Version, is.Data = documents.Unstamp(r.Message.Data)
		s.remember(name, place{conn: l.Conn, version: is.Version, number: r.Message.Seq})
	}

	return is, r.Message.Seq, err
}

// put publishes a document's message, with the condition of link.send. It returns the new sequence
// number, or 0 if the condition failed.
func (s *Store) put(l link, name string, value []byte, number int64) (int64, error) {
	subject := s.subject(name)
	if s.domain != "" {
		subject = l.api + subject
	}

	r, err := l.send(subject, value, number)

	return r.Seq, err
}

// purge removes a document's messages up to and including the given sequence number.
func (s *Store) purge(l link, name string, number int64) error {
	_, err := l.callAPI("STREAM.PURGE", object{"filter": s.subject(name), "seq": number + 1})
	return err
}

// Load implements backends.Store. It sends concurrent requests instead of using JetStream's batch
// reads, which a lagging replica may serve.
func (s *Store) Load(ctx context.Context, names ...string) (items []backends.Item, now time.Time, err error) {
	now, err = s.withLink(ctx, func(l link) (err error) {
		items, _, err = documents.LoadEach(ctx, names, func(_ context.Context, name string) (backends.Item, time.Time, error) {
			item, _, err := s.get(l, name, len(names) <= maxEagerNames)
			return item, time.Time{}, err
		})

		return err
	})

	return items, now, err
}

// replace writes value if the document has the given version. Otherwise it returns the current
// document and ErrConflict. In both cases, number is the sequence number of the document's last
// message.
func (s *Store) replace(l link, name, version string, value []byte) (found backends.Item, number int64, err error) {
	number, known := s.recall(l, name, version)
	for ; ; known = true {
		if known {
			number, err = s.put(l, name, value, number)
			if err != nil || number > 0 {
				return backends.Item{}, number, err
			}
		}

		found, number, err = s.get(l, name, true)
		if err != nil || found.Version != version {
			return found, number, cmp.Or(err, backends.ErrConflict)
		}
	}
}

// Swap implements backends.Store.
func (s *Store) Swap(ctx context.Context, name, version string, data []byte) (is backends.Item, now time.Time, err error) {
	mine, value := documents.Stamp(data)

	now, err = s.withLink(ctx, func(l link) error {
		found, number, err := s.replace(l, name, version, value)
		if err != nil && found.Version != mine { // if the version is mine, an earlier attempt succeeded
			is = found
			return err
		}

		is = backends.Item{Name: name, Version: mine, Data: data}
		s.remember(name, place{conn: l.Conn, version: mine, number: number})

		return nil
	})

	return is, now, err
}

// Delete implements backends.Store. It publishes an empty message to wake watchers, and then purges
// the document. A full bucket rejects that message, but Delete still purges, because that frees
// space.
func (s *Store) Delete(ctx context.Context, names ...string) error {
	_, err := s.withLink(ctx, func(l link) error {
		return parallel.Each(len(names), func(i int) error {
			number, err := s.put(l, names[i], nil, -1)
			if _, refused := errors.AsType[*backends.Error](err); refused {
				_, number, err = s.get(l, names[i], false)
			}

			if err != nil || number == 0 {
				return err
			}

			return s.purge(l, names[i], number)
		})
	})

	return err
}

// Remove implements backends.Remover. It deletes the document by conditionally publishing an empty
// message. The purge that follows preserves any later write.
func (s *Store) Remove(ctx context.Context, name, version string) error {
	_, err := s.withLink(ctx, func(l link) error {
		found, number, err := s.replace(l, name, version, nil)
		if err == backends.ErrConflict && found.Version == "" {
			err = nil
		}

		if err != nil || number == 0 {
			return err
		}

		return s.purge(l, name, number)
	})

	return err
}
