package zookeeper

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/internal/logins"
	"github.com/lockrun/lockrun/backends/internal/manual"
	"github.com/lockrun/lockrun/internal/storekit/neterror"
	"github.com/lockrun/lockrun/internal/storekit/reword"
)

// refused returns the error for a server's error code.
func (s *Store) refused(c code) error {
	e := &backends.Error{Err: fmt.Errorf("the server returned error %d", c), Remedy: "check the path in the URL, and the server's log", Permanent: true}
	switch {
	case c.isTemporary():
		e.Remedy, e.Permanent = "check the server's load and log", false
	case c == codeOverQuota:
		e.Err, e.Remedy = errors.New("the ZooKeeper path has exceeded its quota"), "raise the quota with setquota, and run lockrun prune"
		e.Permanent = false
	case c == codeNoNode:
		e.Err, e.Remedy = errors.New("the root znode does not exist"), manual.Init
	case c == codeNoAuth && s.login:
		e.Err = reword.Wrap("access is denied to this user", backends.ErrLogin)
		e.Remedy = "check the user name and password: the znodes belong to the user who ran lockrun init"
		return logins.NameFile(s.url, e)
	case c == codeNoAuth:
		e.Err, e.Remedy = errors.New("access is denied without authentication"), "use zookeeper://user@... and set password_file"
	}
	return e
}

// firstRefusal returns the error for the first response that is neither a success nor a conflict.
func (s *Store) firstRefusal(answers []response) error {
	for _, a := range answers {
		if a.code != 0 && !a.code.isConflict() {
			return s.refused(a.code)
		}
	}

	return nil
}

// stuck returns the error for a document whose transactions keep failing.
func (s *Store) stuck(name string) error {
	return &backends.Error{Err: fmt.Errorf("repeated attempts to change the znode %s failed", s.path(name)),
		Remedy: "check whether another program writes to the znode or has created child znodes"}
}

// unreachable returns the error for a server that did not respond.
func (c *client) unreachable(ctx context.Context, host string, err error) error {
	if neterror.IsHangUp(err) {
		return &backends.Error{Err: fmt.Errorf("%s: the server closed the connection", host),
			Remedy: "check whether the server has lost quorum, has reached its connection limit (maxClientCnxns), requires SASL, or " + c.hint}
	}
	return neterror.Unreachable(ctx, host, err)
}

// parents returns the root's ancestors, top down. Init creates them with an open ACL, because other
// programs may need them too.
func (s *Store) parents() (all []string) {
	for i, c := range s.root {
		if c == '/' && i > 0 {
			all = append(all, s.root[:i])
		}
	}

	return all
}

// Init implements backends.Initer. It ignores errors from creating nodes if the clock node is
// writable afterwards, because the root's ancestors may already exist where the user may not create
// nodes.
func (s *Store) Init(ctx context.Context) error {
	var all []request
	for _, parent := range s.parents() {
		all = append(all, create(parent, false))
	}

	answers, err := s.roundTrip(ctx, append(all, create(s.root, s.login), create(s.path("clock"), s.login))...)
	if err != nil {
		return err
	}

	if _, _, err := s.read(ctx); err != nil {
		return cmp.Or(s.firstRefusal(answers), err)
	}

	return nil
}

// InitPlan implements backends.Initer. It returns commands for zkCli.sh.
func (s *Store) InitPlan() string {
	plan, acl := "", ""
	if s.login {
		plan, acl = "addauth digest USER:PASSWORD\n", " auth::cdrwa"
	}

	for _, parent := range s.parents() {
		plan += "create " + parent + ` ""` + "\n"
	}

	for _, node := range []string{s.root, s.path("clock")} {
		plan += "create " + node + ` ""` + acl + "\n"
	}
	return plan
}
