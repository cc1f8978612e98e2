// Package nats keeps documents in a key-value bucket of NATS JetStream.
//
// A bucket is a stream of numbered messages. A write names the number of the message that it replaces. Numbers repeat if a server
// loses its last messages. So a message begins with a random word, the document's version, and a number only counts on one connection.
package nats

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/lockrun/lockrun/backends"
)

// Store is a backends.Store.
type Store struct {
	name, bucket string
	servers      string
	options      []nats.Option
	conn         atomic.Pointer[nats.Conn]
	last         atomic.Value // the place that was seen last
}

// place says where a version was seen.
type place struct {
	conn    *nats.Conn
	version string
	number  int64 // of its message
}

// Open does not use the network.
func Open(u *backends.URL, o backends.Options) (backends.Store, error) {
	if err := u.Only("credentials", "tls", "ca", "cert", "key", "server_name"); err != nil {
		return nil, err
	}
	s := &Store{name: u.String(), bucket: strings.Trim(u.Path, "/"), servers: strings.Join(u.Addrs("4222"), ",")}
	if len(u.Hosts) == 0 || s.bucket == "" || strings.ContainsAny(s.bucket, "/.*> ") {
		return nil, u.Wrong("it does not name a host and a bucket", "nats://h1:4222,h2:4222/lockrun")
	}
	secure, err := u.OptionalTLS()
	if secure != nil {
		s.options = append(s.options, nats.Secure(secure))
	}
	s.options = append(s.options, nats.Name("lockrun"), nats.NoReconnect(), nats.Timeout(o.WithDefaults().Timeout/time.Duration(len(u.Hosts))),
		// A forbidden request is never answered, so hang up instead of waiting.
		nats.ErrorHandler(func(c *nats.Conn, _ *nats.Subscription, _ error) { c.Close() }))
	return s, cmp.Or(err, s.login(u))
}

// login adds the credentials. A password without a user is a token.
func (s *Store) login(u *backends.URL) error {
	if file := u.Param("credentials"); file != "" {
		text, err := os.ReadFile(file)
		key := nats.UserCredentials(file)
		if err == nil && !strings.Contains(string(text), "JWT") {
			key, err = nats.NkeyOptionFromSeed(file)
		}
		if err != nil {
			return u.Wrong("credentials cannot be used: "+err.Error(), "credentials=FILE, with a user's credentials or the seed of an nkey")
		}
		s.options = append(s.options, key)
	}
	switch {
	case u.User != "" && u.Password == "":
		return u.Wrong("the user has no password", "it into a password_file; a token is a password without a user")
	case u.User != "":
		s.options = append(s.options, nats.UserInfo(u.User, u.Password))
	case u.Password != "":
		s.options = append(s.options, nats.Token(u.Password))
	}
	return nil
}

func (s *Store) Name() string { return s.name }
func (s *Store) Close() error { s.conn.Load().Close(); return nil }

// Blur implements backends.Blurred. In a cluster, the next leader of the stream has another clock.
func (s *Store) Blur() time.Duration { return 500 * time.Millisecond }

// link is a connection together with the context of one call.
type link struct {
	*nats.Conn
	ctx    context.Context
	stream string
}

// connect returns the current connection, or a new one if that has ended.
func (s *Store) connect(ctx context.Context) (link, error) {
	old := s.conn.Load()
	if old != nil && !old.IsClosed() {
		return link{old, ctx, "KV_" + s.bucket}, nil
	}
	done := make(chan error, 2)
	defer context.AfterFunc(ctx, func() { done <- ctx.Err() })()
	go func() {
		c, err := nats.Connect(s.servers, s.options...)
		if err == nil && !s.conn.CompareAndSwap(old, c) { // somebody else was faster
			c.Close()
		}
		done <- err
	}()
	if err := <-done; err != nil {
		return link{}, s.explain(ctx, err)
	}
	return s.connect(ctx)
}

type object = map[string]any

// reply has the fields that we need from any kind of answer.
type reply struct {
	Error   nats.APIError
	Seq     int64 // of the message that was written
	Message struct {
		Seq  int64
		Data []byte
	}
	TS     time.Time // the clock of the server that leads the stream
	Config nats.StreamConfig
	State  nats.StreamState
	Total  int // of its subjects
}

func (l link) ask(what string, about object) (reply, error) {
	text, _ := json.Marshal(about) // it has only strings and numbers
	return l.send("$JS.API."+what+"."+l.stream, text, -1)
}

// send writes a message if the last one of its subject has this number. 0 means that there must be none, and -1 any.
func (l link) send(subject string, data []byte, number int64) (r reply, err error) {
	m := &nats.Msg{Subject: subject, Data: data}
	if number >= 0 {
		m.Header = nats.Header{"Nats-Expected-Last-Subject-Sequence": {fmt.Sprint(number)}}
	}
	answer, err := l.RequestMsgWithContext(l.ctx, m)
	if err == nil {
		err = json.Unmarshal(answer.Data, &r)
	}
	switch r.Error.ErrorCode {
	case 0, 10037, 10058, 10071, 10074, 10164: // no message, there is such a stream, another number, no cluster, another number
	case 10059:
		err = backends.Permanent("there is no such bucket", "run lockrun init")
	default:
		err = &backends.Error{Err: errors.New(r.Error.Description), Remedy: "check the servers, and the limits of JetStream"}
	}
	return r, err
}

// with calls f, and reads the clock at the same time. After an error it hangs up, so that the next call may reach another server.
func (s *Store) with(ctx context.Context, f func(l link) error) (now time.Time, err error) {
	before := s.conn.Load()
	l, err := s.connect(ctx)
	if err != nil {
		return now, err
	}
	err = backends.Each(2, func(i int) (err error) {
		if i == 0 {
			now, err = l.clock()
			return err
		}
		return f(l)
	})
	if err != nil && err != backends.ErrConflict {
		l.Close()
		err = s.explain(ctx, cmp.Or(l.LastError(), err))
	}
	if l.Conn == before && backends.IsHangUp(err) { // it had been idle for too long
		return s.with(ctx, f)
	}
	return now, err
}

// clock asks for the clock of the server that leads the stream.
func (l link) clock() (time.Time, error) {
	r, err := l.ask("STREAM.INFO", nil)
	switch {
	case err == nil && r.TS.IsZero():
		err = backends.Permanent("the server does not report its time", "use NATS 2.10 or later")
	case r.Config.MaxAge > 0:
		err = &backends.Error{Err: fmt.Errorf("the bucket drops entries older than %v", r.Config.MaxAge), Remedy: "use a bucket without a TTL", Permanent: true}
	}
	return r.TS, err
}

// explain says in plain words why there is no answer.
func (s *Store) explain(ctx context.Context, err error) error {
	switch {
	case errors.Is(err, nats.ErrNoServers):
		err = syscall.ECONNREFUSED
	case errors.Is(err, nats.ErrSecureConnWanted):
		err = tls.RecordHeaderError{}
	case errors.Is(err, nats.ErrNoResponders):
		err = &backends.Error{Err: errors.New("JetStream does not answer"), Remedy: "enable it, and check that most of the servers are running"}
	case errors.Is(err, nats.ErrAuthorization), errors.Is(err, nats.ErrAuthExpired):
		err = backends.Permanent("it does not accept the login", "check user, password and credentials")
	case errors.Is(err, nats.ErrPermissionViolation):
		_, what, _ := strings.Cut(err.Error(), "violation: ")
		err = backends.Permanent(what, "allow the user to do that")
	}
	return backends.Unreachable(ctx, s.servers, err)
}

// A subject has a dot where a name has a slash, and NATS's own tools allow no '~' in keys.
var toSubject, toName = strings.NewReplacer("/", ".", "~", "="), strings.NewReplacer(".", "/", "=", "~")

func (s *Store) subject(name string) string { return "$KV." + s.bucket + "." + toSubject.Replace(name) }

// get returns a document and the number of its message.
func (s *Store) get(l link, name string) (is backends.Item, number int64, err error) {
	is.Name = name
	r, err := l.ask("STREAM.MSG.GET", object{"last_by_subj": s.subject(name)})
	if len(r.Message.Data) > 0 { // an empty one is being deleted
		is.Version, is.Data = backends.Unstamp(r.Message.Data)
	}
	return is, r.Message.Seq, err
}

func (s *Store) Load(ctx context.Context, names ...string) (items []backends.Item, now time.Time, err error) {
	items = make([]backends.Item, len(names))
	now, err = s.with(ctx, func(l link) (err error) {
		var number int64
		if items[0], number, err = s.get(l, names[0]); err != nil {
			return err
		}
		s.last.Store(place{l.Conn, items[0].Version, number})
		return backends.Each(len(names)-1, func(i int) (err error) {
			items[i+1], _, err = s.get(l, names[i+1])
			return err
		})
	})
	return items, now, err
}

func (s *Store) Swap(ctx context.Context, name, version string, data []byte) (is backends.Item, now time.Time, err error) {
	mine, value := backends.Stamp(data)
	now, err = s.with(ctx, func(l link) (err error) {
		at, _ := s.last.Load().(place)
		if version == "" {
			at = place{conn: l.Conn}
		}
		for known := at.conn == l.Conn && at.version == version; ; known = true {
			if known {
				r, err := l.send(s.subject(name), value, at.number)
				if err != nil || r.Seq > 0 {
					is = backends.Item{Name: name, Version: mine, Data: data}
					s.last.Store(place{l.Conn, mine, r.Seq})
					return err
				}
			}
			if is, at.number, err = s.get(l, name); err != nil || is.Version != version {
				return cmp.Or(err, backends.ErrConflict)
			}
		}
	})
	return is, now, err
}

func (s *Store) List(ctx context.Context, prefix string) (names []string, err error) {
	_, err = s.with(ctx, func(l link) error {
		for {
			r, err := l.ask("STREAM.INFO", object{"subjects_filter": s.subject(prefix) + ">", "offset": len(names)})
			for subject := range r.State.Subjects {
				names = append(names, toName.Replace(subject[len(s.subject("")):]))
			}
			if err != nil || len(names) >= r.Total {
				return err
			}
		}
	})
	return names, err
}

// Delete first writes an empty message, to wake the watchers.
func (s *Store) Delete(ctx context.Context, names ...string) error {
	_, err := s.with(ctx, func(l link) error {
		return backends.Each(len(names), func(i int) error {
			r, err := l.send(s.subject(names[i]), nil, -1)
			if err == nil {
				_, err = l.ask("STREAM.PURGE", object{"filter": s.subject(names[i]), "seq": r.Seq + 1})
			}
			return err
		})
	})
	return err
}

// Watch implements backends.Watcher. It looks at the document when the server has begun to watch.
func (s *Store) Watch(ctx context.Context, name, version string) error {
	_, err := s.with(ctx, func(l link) error {
		changes, err := l.SubscribeSync(nats.NewInbox())
		if err == nil {
			defer changes.Unsubscribe()
			_, err = l.ask("CONSUMER.CREATE", object{"stream_name": l.stream, "config": object{"deliver_subject": changes.Subject,
				"deliver_policy": "new", "filter_subject": s.subject(name), "ack_policy": "none", "mem_storage": true}})
		}
		if err != nil {
			return err
		}
		if is, _, err := s.get(l, name); err != nil || is.Version != version {
			return err
		}
		if _, err = changes.NextMsgWithContext(ctx); ctx.Err() != nil {
			return nil // the connection is still good
		}
		return err
	})
	return cmp.Or(err, ctx.Err())
}

// InitPlan implements backends.Initer.
func (s *Store) InitPlan() string { return "nats kv add " + s.bucket + " --replicas=3 # or 1\n" }

// Init implements backends.Initer. Only a cluster can have three replicas. Numbers start at random, so that a
// bucket that is deleted and created again does not repeat them.
func (s *Store) Init(ctx context.Context) error {
	l, err := s.connect(ctx)
	for _, replicas := range []int{3, 1} {
		if err == nil {
			_, err = l.ask("STREAM.CREATE", object{"name": l.stream, "subjects": []string{s.subject(">")}, "num_replicas": replicas,
				"max_msgs_per_subject": 1, "discard": "new", "allow_rollup_hdrs": true, "first_seq": 2 + rand.Int64N(1<<52)})
		}
	}
	if err == nil {
		_, err = l.clock() // checks a bucket that already existed
	}
	return s.explain(ctx, err)
}

// Doctor implements backends.Doctor. It tries a write whose condition does not hold.
func (s *Store) Doctor(ctx context.Context) []backends.Check {
	_, err := s.with(ctx, func(l link) error {
		_, err := l.send(s.subject("k/~"), nil, 1)
		return err
	})
	servers := strings.Split(s.servers, ",")
	return []backends.Check{backends.Checked(s, "write", "leases can be taken", err), backends.CheckServers(s, len(servers), func(i int) error {
		one := &Store{servers: servers[i], options: s.options}
		defer one.Close()
		_, err := one.connect(ctx)
		return err
	})}
}
