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
	"github.com/lockrun/lockrun/backends/internal/manual"
	"github.com/lockrun/lockrun/internal/storekit/neterror"
	"github.com/lockrun/lockrun/internal/storekit/parallel"
	"github.com/lockrun/lockrun/internal/storekit/retry"
)

// JetStream error codes.
const (
	codeNoPeers       = 10005
	codeNoResources   = 10023
	codeNoMessage     = 10037
	codeNoStorage     = 10047
	codeStreamExists  = 10058
	codeNoStream      = 10059
	codeWrongNumber   = 10071
	codeNoCluster     = 10074
	codeNotStored     = 10077 // for example, the bucket is full
	codeNeedsMaxBytes = 10113
	codeNoTier        = 10120 // the account does not allow this number of replicas
	codeTooLarge      = 10122
	codeWriteInFlight = 10164
)

var errNoBucket = backends.Permanent("the bucket does not exist", manual.Init)

// refusal is a JetStream error that every server would return, such as an exceeded limit.
type refusal struct{ error }

// link is a connection together with the context of one call.
type link struct {
	*nats.Conn
	ctx    context.Context
	api    string // subject prefix of the JetStream API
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

// reply combines the fields that lockrun uses from all kinds of JetStream responses.
type reply struct {
	Error   nats.APIError
	Seq     int64 // sequence number of the published message
	Message struct {
		Seq  int64
		Data []byte
	}

	TS      time.Time // the stream leader's clock
	Created time.Time
	Cluster struct{ Name, Leader string }
	Config  struct {
		nats.StreamConfig
		PersistMode string `json:"persist_mode"`
	}
	State nats.StreamState
	Total int // number of matching subjects
}

func (l link) callAPI(what string, about object) (reply, error) {
	text, _ := json.Marshal(about) // cannot fail for these plain values
	return l.send(l.api+what+"."+l.stream, text, -1)
}

// send publishes a message if the subject's last message has the given sequence number. A number of
// 0 requires that the subject has no message, and -1 disables the check.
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

// request sends m and waits for the response. Like the library's Publish, it retries if there are
// no responders, which happens while the leader changes.
func (l link) request(m *nats.Msg) (*nats.Msg, error) {
	for retries := nats.DefaultPubRetryAttempts; ; retries-- {
		answer, err := l.RequestMsgWithContext(l.ctx, m)
		if !errors.Is(err, nats.ErrNoResponders) || retries == 0 || !retry.Sleep(l.ctx, nats.DefaultPubRetryWait) {
			return answer, err
		}
	}
}

// info fetches the stream's state and its leader's clock. It returns a permanent error if the
// bucket is unsafe for leases.
func (l link) info() (reply, error) {
	r, err := l.callAPI("STREAM.INFO", nil)
	switch {
	case err != nil:
	case r.TS.IsZero():
		err = backends.Permanent("the server does not report its time", "use NATS 2.10 or later")
	case r.Config.MaxAge > 0:
		err = backends.Permanent(fmt.Sprintf("the bucket drops entries older than %v", r.Config.MaxAge),
			"remove the TTL if only lockrun uses the bucket; otherwise use a bucket without a TTL, by following "+manual.Replace)
	case r.Config.Retention == nats.InterestPolicy:
		err = backends.Permanent("the stream's retention policy drops entries that have no consumer", "choose a new bucket name, by following "+manual.Replace)
	case r.Config.PersistMode == "async": // the mode of an existing stream cannot be changed
		err = backends.Permanent("the stream has persist_mode async, so a crash of the server loses acknowledged writes",
			"choose a new bucket name, by following "+manual.Replace)
	}

	return r, err
}

// evicts reports whether a full stream drops its oldest messages, instead of refusing new ones.
func evicts(c nats.StreamConfig) bool {
	return c.Discard == nats.DiscardOld && (c.MaxBytes > 0 || c.MaxMsgs > 0)
}

// maxInFlight is the maximum number of concurrent calls on the connection. Additional calls would
// only queue in the server, where they would delay renewals.
const maxInFlight = 32

// withLink calls f, subject to maxInFlight, and concurrently reads the server's clock.
func (s *Store) withLink(ctx context.Context, f func(l link) error) (now time.Time, err error) {
	var result error
	err = s.turns.Do(ctx, func() error {
		now, result = s.try(ctx, f)
		return nil
	})

	return now, cmp.Or(result, s.explain(ctx, err))
}

// try implements withLink. After an error that may be specific to this server, it closes the
// connection so that the next call can reach another server.
func (s *Store) try(ctx context.Context, f func(l link) error) (time.Time, error) {
	before := s.conn.Load()
	l, err := s.connect(ctx)
	if err != nil {
		return time.Time{}, err
	}

	var info reply
	err = parallel.Each(2, func(i int) (err error) {
		if i == 0 {
			info, err = l.info()
			return err
		}

		return f(l)
	})

	switch {
	case err == nil, err == backends.ErrConflict:
		s.evicting.Store(evicts(info.Config.StreamConfig))
		return info.TS, err
	case errors.Is(err, context.Canceled), errors.As(err, new(refusal)): // other calls can still use the connection
		return info.TS, s.explain(ctx, err)
	}

	err = cmp.Or(l.LastError(), err)
	ended := l.IsClosed() && !errors.Is(err, nats.ErrPermissionViolation) || neterror.IsHangUp(err)
	l.Close()

	// Retry if a reused connection was closed, because it may have been idle for too long or its
	// credentials may have expired.
	if ended && l.Conn == before && ctx.Err() == nil && !s.closed.Load() {
		return s.try(ctx, f)
	}

	return info.TS, s.explain(ctx, err)
}

func (s *Store) explain(ctx context.Context, err error) error {
	return explain(ctx, strings.Join(s.servers, ","), err)
}
