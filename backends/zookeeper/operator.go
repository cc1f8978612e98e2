package zookeeper

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/lockrun/lockrun/backends"
)

// refused returns the permanent error for a server's error code.
func (s *Store) refused(c code) error {
	e := &backends.Error{Err: fmt.Errorf("the server answers with error %d", c), Remedy: "check the path in the URL, and the server's log", Permanent: true}
	switch {
	case c == codeNoNode:
		e.Err, e.Remedy = errors.New("its path has not been set up"), "run lockrun init"
	case c == codeNoAuth && s.login:
		e.Err, e.Remedy = errors.New("access is denied to this user"), "check user and password: the nodes belong to whoever ran lockrun init"
	case c == codeNoAuth:
		e.Err, e.Remedy = errors.New("access is denied without a login"), "write zookeeper://user@... and name a password_file"
	}
	return e
}

// unreachable is the error for a server that has not answered.
func (c *client) unreachable(ctx context.Context, host string, err error) error {
	if backends.IsHangUp(err) {
		return &backends.Error{Err: fmt.Errorf("%s: it closed the connection", host),
			Remedy: "it may have lost the other servers, be full (maxClientCnxns), or " + c.hint}
	}
	return backends.Unreachable(ctx, host, err)
}

// nodes returns the nodes that Init creates, parents first.
func (s *Store) nodes() (all []string) {
	for i, c := range s.root + "/" {
		if c == '/' && i > 0 {
			all = append(all, s.root[:i])
		}
	}
	return append(all, s.root+"/clock")
}

// Init implements backends.Initer. Parents may already exist in places where we may not create nodes, so it succeeds if the clock
// can be written in the end.
func (s *Store) Init(ctx context.Context) error {
	var all []request
	for _, node := range s.nodes() {
		all = append(all, create(node, s.login))
	}
	answers, err := s.ask(ctx, all...)
	if err != nil {
		return err
	}
	if _, _, err = s.read(ctx); err == nil {
		return nil
	}
	if i := slices.IndexFunc(answers, func(a answer) bool { return a.code != 0 && a.code != codeNodeExists }); i >= 0 {
		return s.refused(answers[i].code)
	}
	return err
}

// InitPlan implements backends.Initer, with commands for zkCli.sh.
func (s *Store) InitPlan() string {
	plan, rights := "", ""
	if s.login {
		plan, rights = "addauth digest USER:PASSWORD\n", " auth::cdrwa"
	}
	for _, node := range s.nodes() {
		plan += "create " + node + ` ""` + rights + "\n"
	}
	return plan
}

// Doctor implements backends.Doctor.
func (s *Store) Doctor(ctx context.Context) []backends.Check {
	return append(backends.CheckWrites(ctx, s, "never"), backends.CheckServers(s, len(s.hosts), func(i int) error {
		c := connect(s.dialer, s.hosts[i], s.greeting, func() {})
		defer c.end(errClosed)
		if _, err := c.ask(ctx, s.timeout/2, []request{about(opExists, s.root, 0)}); err != nil {
			return s.unreachable(ctx, c.host, err)
		}
		return nil
	}))
}
