package etcd

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/testserver"
	"github.com/lockrun/lockrun/lease"
)

func within(t *testing.T, d time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), d)
	t.Cleanup(cancel)
	return ctx
}

func acquire(ctx context.Context, s *Store) (backends.Lease, error) {
	return lease.New(s, backends.Options{}).Acquire(ctx, backends.Request{Key: "k", Owner: backends.NewOwner(), Holder: "host", TTL: time.Minute, Slots: 1})
}

func acquired(t *testing.T, s *Store) backends.Lease {
	t.Helper()
	l, err := acquire(within(t, 30*time.Second), s)
	if err != nil {
		t.Fatal(err)
	}
	return l
}

// enableLogins makes the user root, and the user reader who may only read.
func enableLogins(t *testing.T, server *testserver.Etcd) {
	s := open(t, "etcd://"+server.Addr())
	for _, step := range []struct {
		what string
		body object
	}{
		{"user/add", object{"name": "root", "password": "right"}},
		{"role/add", object{"name": "root"}},
		{"user/grant", object{"user": "root", "role": "root"}},
		{"user/add", object{"name": "reader", "password": "right"}},
		{"role/add", object{"name": "reading"}},
		{"role/grant", object{"name": "reading", "perm": object{"permType": "READ", "key": []byte("/lockrun/"), "range_end": []byte("/lockrun0")}}},
		{"user/grant", object{"user": "reader", "role": "reading"}},
		{"enable", object{}},
	} {
		if _, err := s.Ask(t.Context(), "POST", server.URL()+"/v3/auth/"+step.what, nil, step.body, &struct{}{}); err != nil {
			t.Fatal(step.what, err)
		}
	}
}

// Whatever is wrong is told in one line with a remedy, soon, and is never taken for a lease that somebody else has.
func TestErrors(t *testing.T) {
	t.Parallel()
	certs := testserver.NewCerts(t)
	plain, closed, secure := testserver.StartEtcd(t), testserver.StartEtcd(t), testserver.StartEtcds(t, 1, certs)[0]
	enableLogins(t, closed)
	root := open(t, "etcd://root:right@"+closed.Addr())
	l := acquired(t, root)
	root.token.Store("forgotten.1")
	if err := l.Renew(t.Context(), time.Minute); err != nil {
		t.Errorf("after the server has forgotten the login: %v", err)
	}
	reader := open(t, "etcd://reader:right@"+closed.Addr())
	if all, err := lease.New(reader, backends.Options{}).Status(t.Context()); err != nil || len(all) != 1 {
		t.Errorf("a reader sees %+v, %v", all, err)
	}
	files := "/lockrun?" + certs.Query()
	acquired(t, open(t, "etcd://"+secure.Addr()+files))
	frozen := testserver.StartProxy(t, plain.Addr())
	frozen.BlackHole()
	for name, c := range map[string]struct{ url, words string }{
		"nobody listens":     {"127.0.0.1:1,127.0.0.1:2", "refused; check the port"},
		"nobody answers":     {frozen.Addr(), "does not answer in time"},
		"no such host":       {"nowhere.invalid", "cannot look up nowhere.invalid"},
		"plain to TLS":       {secure.Addr(), "TLS"},
		"TLS to plain":       {plain.Addr() + files, "whether the port wants TLS"},
		"no certificate":     {secure.Addr() + "/lockrun?ca=" + certs.File, "check cert and key"},
		"no login":           {closed.Addr(), "check user and password"},
		"the wrong password": {"root:wrong@" + closed.Addr(), "check user and password"},
		"no right":           {"reader:right@" + closed.Addr() + "/lockrun", "grant-permission"},
		"no logins there":    {"root:right@" + plain.Addr(), "leave the user out"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := open(t, "etcd://"+c.url)
			began := time.Now()
			_, err := acquire(within(t, 2*time.Second), s)
			if name == "no right" {
				_, _, err = s.Swap(within(t, 2*time.Second), "k/x", "", nil)
			}
			var e *backends.Error
			if !errors.As(err, &e) || !strings.Contains(err.Error()+e.Remedy, c.words) || e.Remedy == "" || strings.Contains(err.Error(), "\n") {
				t.Errorf("%v", err)
			}
			if d := time.Since(began); d > 3*time.Second {
				t.Errorf("it took %v", d)
			}
		})
	}
}

// A cluster goes on when a member dies or freezes, and stops without most of its members. One that has lost its data tells the
// holder so.
func TestCluster(t *testing.T) {
	t.Parallel()
	servers := testserver.StartEtcds(t, 3, nil)
	s := open(t, "etcd://"+servers[0].Addr()+","+servers[1].Addr()+","+servers[2].Addr())
	l := acquired(t, s)
	renew := func() error {
		return backends.UntilAnswered(within(t, 30*time.Second), func() error { return l.Renew(within(t, 3*time.Second), time.Minute) })
	}
	servers[0].Freeze()
	if err := renew(); err != nil {
		t.Errorf("with a frozen member: %v", err)
	}
	servers[0].Thaw()
	servers[1].Kill()
	if err := renew(); err != nil {
		t.Errorf("without one member: %v", err)
	}
	for _, check := range s.Doctor(t.Context()) {
		if !check.OK || (check.Check == "servers") != (check.Remedy != "") {
			t.Errorf("without one member: %+v", check)
		}
	}
	servers[2].Kill()
	if err := l.Renew(within(t, time.Second), time.Minute); err == nil || backends.Positive(err) {
		t.Errorf("one of three says %v", err)
	}
}

func TestLostData(t *testing.T) {
	t.Parallel()
	server := testserver.StartEtcd(t)
	first := acquired(t, open(t, "etcd://"+server.Addr()))
	server.RestartEmpty()
	second := acquired(t, open(t, "etcd://"+server.Addr()))
	if err := first.Renew(within(t, 30*time.Second), time.Minute); !errors.Is(err, backends.ErrLost) {
		t.Errorf("the first holder is told %v", err)
	}
	if err := second.Renew(within(t, 30*time.Second), time.Minute); err != nil || second.Grant().Token <= first.Grant().Token {
		t.Errorf("the second holder is told %v, and has token %d after %d", err, second.Grant().Token, first.Grant().Token)
	}
}
