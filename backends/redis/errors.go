package redis

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"

	goredis "github.com/redis/go-redis/v9"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/internal/manual"
	"github.com/lockrun/lockrun/internal/storekit/dial"
	"github.com/lockrun/lockrun/internal/storekit/neterror"
	"github.com/lockrun/lockrun/internal/storekit/reword"
)

var (
	errNotRedis       = backends.Permanent("not a Redis server", "check host and port")
	errSplit    error = &backends.Error{Err: errors.New("the Sentinels report different masters"), Remedy: "wait until the failover is over"}
	errNoMaster       = backends.Permanent("the Sentinels have no master with this name", "check the master's name in the path of the URL")
)

const isFull = "max number of clients"

// lacksWait matches the error reply to WAIT, whose case and quotation marks depend on the server.
var lacksWait = regexp.MustCompile(`(?i)unknown command .wait\b`)

// advice maps substrings of error replies to remedies.
var advice = []struct {
	says, remedy string
	permanent    bool
}{
	{"WRONGPASS", "check the user name and password", true},
	{"NOAUTH", "set the password in the URL or with password_file", true},
	{"protected mode", "set a password on the Redis server, or configure its bind addresses", true},
	{noPasswordNeeded, "check host and port; if this is the right server, remove the password", true},
	{"CROSSSLOT", "the server is part of a cluster, so use redis+cluster:// (rediss+cluster:// for TLS) on all hosts", true},
	{"not allowed in cluster mode", "use redis+cluster:// without a database number, since this is a cluster", true},
	{slotIsMoving, "wait until the slot migration has finished, or complete it with redis-cli --cluster fix", false},
	{"DB index", "correct the database number in the URL", true},
	{"WRONGTYPE", "another program uses this Redis key: choose another lock key on all hosts, or change the prefix by following " + manual.Move, true},
	{"MOVED", "use redis+cluster://, because the server is a cluster node", true},
	{"unknown command", "check host and port, and that the server is Redis 6.2 or later", true},
	{"READONLY", "this server is a replica: point the URL at the master, or use redis+sentinel://", false},
	{"CLUSTERDOWN", "check CLUSTER INFO: the cluster has no majority, or no server for this key", false},
	{"LOADING", "wait until the server has loaded its data", false},
	{"MISCONF", "check the server's log and disk: the server rejects writes because it cannot save its data", false},
	{"OOM", "raise maxmemory, because the server has reached its memory limit", false},
	{"NOREPLICAS", "check the replicas: too few are connected to the master", false},
	{isFull, "raise maxclients", false},
}

// refused reports whether err is an error reply from the server that contains word. An empty word
// matches any error reply.
func refused(err error, word string) bool {
	var replyErr goredis.Error
	return errors.As(err, &replyErr) && replyErr != goredis.Nil && strings.Contains(replyErr.Error(), word)
}

// explain converts err to a one-line error with a remedy.
func (s *Store) explain(ctx context.Context, addr string, err error) error {
	var replyErr goredis.Error
	if errors.As(err, new(*backends.Error)) {
		return err
	}
	if !errors.As(err, &replyErr) {
		hungUp := neterror.IsHangUp(err) && !errors.As(err, new(*dial.Error))
		err = neterror.Unreachable(ctx, addr, err)
		if e, ok := errors.AsType[*backends.Error](err); ok && hungUp {
			e.Remedy += "; if you connect through a proxy, it must support the TIME command (twemproxy does not)"
		}
		return err
	}
	text, _, _ := strings.Cut(err.Error(), " script: ")     // drop the position in the script
	text, _, _ = strings.Cut(text, ", with args beginning") // the arguments may include a password
	text, _, _ = strings.Cut(text, " Are you sure")

	e := &backends.Error{Err: reword.Wrap(addr+": "+text, err)}
	if denied(err) {
		e.Remedy, e.Permanent = s.aclRemedy(ctx, addr, replyErr), true
		return e
	}

	if lacksWait.MatchString(text) {
		e.Remedy, e.Permanent = "remove wait_replicas from the URL, because this server lacks the WAIT command; a failover can then lose writes", true
		return e
	}

	mayBeSentinel := strings.Contains(text, "unknown command") || strings.Contains(text, noPasswordNeeded)
	if mayBeSentinel && s.kind != "sentinel" && s.isSentinel(ctx, addr) {
		e.Remedy, e.Permanent = "the server is a Sentinel, so use redis+sentinel:// (rediss+sentinel:// for TLS)", true
		return e
	}

	for _, a := range advice {
		if strings.Contains(text, a.says) {
			e.Remedy, e.Permanent = a.remedy, a.permanent
			break
		}
	}
	return e
}

// isSentinel reports whether the server at addr is a Sentinel. It uses a separate connection,
// because a Sentinel rejects SELECT, and often lacks the master's password.
func (s *Store) isSentinel(ctx context.Context, addr string) bool {
	probe := newClient(login{url: s.login.url, optional: true}, s.servers.TLSConfig, backends.Options{Timeout: s.servers.ReadTimeout})
	defer probe.close()

	got, err := probe.call(ctx, addr, []any{"INFO", "sentinel"})
	return err == nil && strings.Contains(fmt.Sprint(got[0]), "sentinel_masters:")
}
