package nats

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/lockrun/lockrun/backends"
)

// Error codes of JetStream.
const (
	codeNoPeers       = 10005
	codeNoResources   = 10023
	codeNoMessage     = 10037
	codeNoStorage     = 10047
	codeStreamExists  = 10058
	codeNoStream      = 10059
	codeWrongNumber   = 10071
	codeNoCluster     = 10074
	codeNotStored     = 10077 // as in a full bucket
	codeNeedsMaxBytes = 10113
	codeNoTier        = 10120 // the account may not have this number of replicas
	codeTooLarge      = 10122
	codeWriteInFlight = 10164
)

var errNoBucket = backends.Permanent("the bucket does not exist", "run lockrun init")

// refusal is an error of JetStream that any server would give, such as a limit.
type refusal struct{ error }

// link is a connection together with the context of one call.
type link struct {
	*nats.Conn
	ctx    context.Context
	api    string // the beginning of the subjects of JetStream's requests
	stream string
}

func (s *Store) connect(ctx context.Context) (link, error) {
	conn, err := s.connection(ctx)

	l := link{Conn: conn, ctx: ctx, api: "$JS.API.", stream: "KV_" + s.bucket}
	if s.domain != "" {
		l.api = "$JS." + s.domain + ".API."
	}

	return l, err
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

	TS      time.Time // the clock of the server that leads the stream
	Created time.Time
	Cluster struct{ Name, Leader string }
	Config  nats.StreamConfig
	State   nats.StreamState
	Total   int // of its subjects
}

func (l link) ask(what string, about object) (reply, error) {
	text, _ := json.Marshal(about) // it has only strings and numbers
	return l.send(l.api+what+"."+l.stream, text, -1)
}

// send writes a message if the last one of its subject has this number. 0 means that there must be none, and -1 any.
func (l link) send(subject string, data []byte, number int64) (r reply, err error) {
	m := &nats.Msg{Subject: subject, Data: data}
	if number >= 0 {
		m.Header = nats.Header{"Nats-Expected-Last-Subject-Sequence": {fmt.Sprint(number)}}
	}

	answer, err := l.request(m)
	if err == nil {
		err = json.Unmarshal(answer.Data, &r)
	}

	switch r.Error.ErrorCode {
	case 0, codeNoMessage, codeStreamExists, codeWrongNumber, codeWriteInFlight:
	case codeNoStream:
		err = errNoBucket
	default:
		cause := errors.New(r.Error.Description)
		if r.Error.Code < 500 || r.Error.ErrorCode == codeNotStored {
			cause = refusal{cause}
		}
		err = &backends.Error{Err: cause, Remedy: "check the servers and JetStream's resource limits"}
	}

	return r, err
}

// request repeats a message that nobody listens for, as the library's own Publish does while the leader changes.
func (l link) request(m *nats.Msg) (*nats.Msg, error) {
	for retries := nats.DefaultPubRetryAttempts; ; retries-- {
		answer, err := l.RequestMsgWithContext(l.ctx, m)
		if !errors.Is(err, nats.ErrNoResponders) || retries == 0 || !backends.Sleep(l.ctx, nats.DefaultPubRetryWait) {
			return answer, err
		}
	}
}

// info asks the server that leads the stream for its clock and state. It refuses a bucket that cannot keep leases.
func (l link) info() (reply, error) {
	r, err := l.ask("STREAM.INFO", nil)
	switch {
	case err != nil:
	case r.TS.IsZero():
		err = backends.Permanent("the server does not report its time", "use NATS 2.10 or later")
	case r.Config.MaxAge > 0:
		err = backends.Permanent(fmt.Sprintf("the bucket drops entries older than %v", r.Config.MaxAge), "use a bucket without a TTL")
	case r.Config.Retention == nats.InterestPolicy:
		err = backends.Permanent("the stream's retention policy drops entries that have no consumer", "choose a new bucket name in the URL, and run lockrun init")
	}

	return r, err
}

// evicts reports whether a full stream drops its oldest messages, instead of refusing new ones.
func evicts(c nats.StreamConfig) bool {
	return c.Discard == nats.DiscardOld && (c.MaxBytes > 0 || c.MaxMsgs > 0)
}

// underWay is how many calls share the connection at once. More would only wait in the server, ahead of a renewal.
const underWay = 32

// with calls f when it is its turn, and reads the clock at the same time.
func (s *Store) with(ctx context.Context, f func(l link) error) (now time.Time, err error) {
	var result error
	err = s.turns.Do(ctx, func() error {
		now, result = s.try(ctx, f)
		return nil
	})

	return now, cmp.Or(result, s.explain(ctx, err))
}

// try hangs up after an error that another server may not have, so that the next call may reach one.
func (s *Store) try(ctx context.Context, f func(l link) error) (time.Time, error) {
	before := s.conn.Load()
	l, err := s.connect(ctx)
	if err != nil {
		return time.Time{}, err
	}

	var info reply
	err = backends.Each(2, func(i int) (err error) {
		if i == 0 {
			info, err = l.info()
			return err
		}

		return f(l)
	})

	switch {
	case err == nil, err == backends.ErrConflict:
		s.evicting.Store(evicts(info.Config))
		return info.TS, err
	case errors.Is(err, context.Canceled), errors.As(err, new(refusal)): // other calls may still use the connection
		return info.TS, s.explain(ctx, err)
	}

	err = cmp.Or(l.LastError(), err)
	ended := l.IsClosed() && !errors.Is(err, nats.ErrPermissionViolation) || backends.IsHangUp(err)
	l.Close()

	if ended && l.Conn == before && ctx.Err() == nil && !s.closed.Load() { // it was idle for too long, or its login has expired
		return s.try(ctx, f)
	}

	return info.TS, s.explain(ctx, err)
}

func (s *Store) explain(ctx context.Context, err error) error {
	return explain(ctx, strings.Join(s.servers, ","), err)
}
