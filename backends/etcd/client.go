package etcd

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/internal/hedge"
	"github.com/lockrun/lockrun/internal/storekit/dial"
	"github.com/lockrun/lockrun/internal/storekit/httpclient"
	"github.com/lockrun/lockrun/internal/storekit/neterror"
	"github.com/lockrun/lockrun/internal/storekit/reword"
	"github.com/lockrun/lockrun/internal/storekit/secret"
)

const loginPath = "/v3/auth/authenticate"

var errStaleLogin = &backends.Error{Err: errors.New("the server rejected the credentials"), Remedy: "check the user name and password"}

type object = map[string]any

type keyValue struct{ Key, Value []byte }

type reply struct {
	Header *struct {
		Cluster json.Number `json:"cluster_id"`
	}
	Succeeded bool
	KVs       []keyValue
	Responses []struct {
		Range struct{ KVs []keyValue } `json:"response_range"`
	}

	member int // index in Store.urls of the member that responded
	now    time.Time
}

// HasExpectedFields is called by Ask. etcd omits empty fields, but never the header.
func (r *reply) HasExpectedFields() bool { return r.Header != nil }

// url returns the URL of the member that responded last.
func (s *Store) url() string { return s.urls[s.at.Load()] }

// ask sends a request to the member that responded last. If there is no such member yet, or it
// fails, ask uses whichever member responds first.
func (s *Store) ask(ctx context.Context, what string, body any) (*reply, time.Time, error) {
	patience := s.timeout
	if len(s.urls) > 1 {
		patience = hedge.AttemptTimeout(ctx, s.timeout)
	}

	first := int(s.at.Load())
	if s.reached.Load() {
		r, err := s.askMember(ctx, patience, first, what, body)
		if err == nil || backends.IsPermanent(err) || ctx.Err() != nil {
			return r, r.now, err
		}

		s.reached.Store(false)
		first++
	}

	r, err := hedge.First(ctx, len(s.urls), func(ctx context.Context, i int) (*reply, error) {
		return s.askMember(ctx, patience, (first+i)%len(s.urls), what, body)
	}, func(*reply) {})
	if err == nil {
		s.at.Store(int32(r.member))
		s.reached.Store(true)
	}

	return r, r.now, err
}

// askMember sends a request to one member. It reauthenticates up to twice, because an administrator
// may make several changes in a row that each invalidate the token.
func (s *Store) askMember(ctx context.Context, patience time.Duration, member int, what string, body any) (*reply, error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()

	const statusCancelled = 499 // older gateways send 408

	r := &reply{member: member}
	for range 3 {
		a, err := s.Ask(ctx, "POST", s.urls[member]+"/v3/kv/"+what, nil, body, r,
			http.StatusBadRequest, http.StatusUnauthorized, http.StatusRequestTimeout, statusCancelled)

		switch {
		case err != nil:
			return r, s.explain(err)
		case a.Status < 300:
			r.now = a.Now
			return r, nil
		case s.wantsLogin(a):
			s.token.Store("")
		case a.Status == http.StatusBadRequest:
			return r, s.explain(s.Fail(a))
		default:
			return r, &backends.Error{Err: errors.New("the server cancelled the request"), Remedy: s.help(a.Status, "")}
		}
	}

	return r, errStaleLogin
}

// wantsLogin reports whether the server rejected the auth token. Besides expiring, a JWT becomes
// invalid whenever any user or role changes.
func (s *Store) wantsLogin(a *httpclient.Answer) bool {
	_, text := a.Reason()

	return a.Status == http.StatusUnauthorized || strings.Contains(text, "revision of auth store is old") ||
		s.user != "" && strings.Contains(text, "user name is empty")
}

// explain marks an authentication failure as backends.ErrLogin. It also sets the remedy of errors
// that only their text identifies, because their HTTP status is shared or differs between builds.
func (s *Store) explain(err error) error {
	known, ok := errors.AsType[*backends.Error](err)
	if !ok {
		return err
	}

	better := *known
	switch text := known.Err.Error(); {
	case strings.Contains(text, "authentication failed"):
		better.Err = reword.Wrap(text, backends.ErrLogin)
	case strings.Contains(text, "authentication is not enabled"):
		better.Remedy = "remove the user from the URL"
	case strings.Contains(text, "not supported for learner"): // status 400 since etcd 3.6
		better.Permanent, better.Remedy = false, "check that the URL lists a voting member, and that a majority of them are running"
	case strings.Contains(text, "request is too large"):
		better.Remedy = "check etcd's --max-request-bytes"
	case strings.Contains(text, "too many operations"):
		better.Remedy = "check etcd's --max-txn-ops"
	case strings.Contains(text, "CommonName"):
		better.Remedy = "etcd's JSON gateway rejects client certificates that have a common name (CN); use a certificate without a common name, and authenticate with a user name and password"
	case s.TLS != nil && strings.Contains(text, "returned 503") && !strings.Contains(text, "etcdserver:"):
		better.Remedy = "etcd's built-in JSON gateway cannot connect to etcd; " +
			"with mTLS, the server's certificate must allow the clientAuth usage and be signed by a trusted CA"
	}

	return &better
}

func (s *Store) help(status int, _ string) string {
	switch status {
	case http.StatusBadRequest:
		return "check the user name and password"
	case http.StatusForbidden:
		return "grant the user's role read and write permission: etcdctl role grant-permission ROLE readwrite --prefix " + s.prefix
	case http.StatusNotFound:
		return "lockrun needs etcd 3.4 or later with the JSON gateway enabled; if etcd uses a config file, set enable-grpc-gateway: true there"
	case http.StatusTooManyRequests:
		return "if the etcd database is full, compact and defragment it, which discards all clients' old revisions, then run etcdctl alarm disarm"
	}
	return "check that a majority of the servers are running and can reach each other"
}

// sign adds the auth token to r, and authenticates first if there is no token. etcd expires a token
// that has been unused for a few minutes.
func (s *Store) sign(r *http.Request, _ []byte, _ time.Time) error {
	if s.user == "" || r.URL.Path == loginPath {
		return nil
	}
	token, _ := s.token.Load().(string)
	if token == "" {
		var got struct{ Token string }
		err := s.gate.Do(r.Context(), r.URL.Host, func(as secret.Login) error {
			_, err := s.Ask(r.Context(), "POST", r.URL.Scheme+"://"+r.URL.Host+loginPath, nil, object{"name": as.User, "password": as.Password}, &got)
			if dial.IsTimeout(err) && !errors.As(err, new(*dial.Error)) {
				return neterror.Unreachable(r.Context(), r.URL.Host, dial.During(dial.Login, context.DeadlineExceeded))
			}
			return s.explain(err)
		})
		if err != nil {
			return err
		}
		token = got.Token
		s.token.Store(token)
	}
	r.Header.Set("Authorization", token)
	return nil
}
