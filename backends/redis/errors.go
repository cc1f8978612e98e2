package redis

import (
	"context"
	"errors"
	"strings"

	goredis "github.com/redis/go-redis/v9"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/dial"
)

var (
	errNotRedis       = backends.Permanent("it is not a Redis server", "check host and port")
	errSplit    error = &backends.Error{Err: errors.New("the Sentinels name different masters"), Remedy: "wait until the failover is over"}
	errNoMaster       = backends.Permanent("the Sentinels know no such master", "check the master's name in the path of the URL")
)

const isFull = "max number of clients"

// advice is what to do about an answer.
var advice = []struct {
	says, remedy string
	permanent    bool
}{
	{"WRONGPASS", "check user and password", true},
	{"NOAUTH", "give the password in the URL or with password_file", true},
	{"protected mode", "set a password, or bind the server to addresses that may reach it", true},
	{noPasswordNeeded, "check host and port; if this is the right server, leave the password out", true},
	{"CROSSSLOT", "use redis+cluster:// on all hosts (with TLS, rediss+cluster://), since this is a cluster", true},
	{"not allowed in cluster mode", "use redis+cluster:// without a database number, since this is a cluster", true},
	{slotIsMoving, "wait until the slot has moved, or finish that with redis-cli --cluster fix", false},
	{"DB index", "correct the database number in the URL", true},
	{"WRONGTYPE", "another program uses this name: choose another key, or another prefix in the URL", true},
	{"MOVED", "use redis+cluster://, since it is a node of a cluster", true},
	{"unknown command", "check host and port, and that it is Redis 6.2 or later", true},
	{"READONLY", "name the master, since this server is a replica, or use redis+sentinel://", false},
	{"CLUSTERDOWN", "check CLUSTER INFO: the cluster has no majority, or no server for this key", false},
	{"LOADING", "wait until the server has loaded its data", false},
	{"MISCONF", "check the server's log and disk: it cannot save, and refuses writes", false},
	{"OOM", "raise maxmemory, since the server is full", false},
	{"NOREPLICAS", "check the replicas: the master has too few", false},
	{isFull, "raise maxclients", false},
}

// refused reports whether the server refused something with this word.
func refused(err error, word string) bool {
	var no goredis.Error
	return errors.As(err, &no) && no != goredis.Nil && strings.Contains(no.Error(), word)
}

// explain turns any error into one line with a remedy.
func (s *Store) explain(ctx context.Context, addr string, err error) error {
	var no goredis.Error
	if errors.As(err, new(*backends.Error)) {
		return err
	}
	if !errors.As(err, &no) {
		hungUp := backends.IsHangUp(err) && !errors.As(err, new(*dial.Error))
		err = backends.Unreachable(ctx, addr, err)
		if e, ok := errors.AsType[*backends.Error](err); ok && hungUp {
			e.Remedy += "; a proxy must support the TIME command, which twemproxy does not"
		}
		return err
	}
	text, _, _ := strings.Cut(err.Error(), " script: ")     // and where in the script
	text, _, _ = strings.Cut(text, ", with args beginning") // which may be a password
	text, _, _ = strings.Cut(text, " Are you sure")

	e := &backends.Error{Err: backends.InWords(addr+": "+text, err)}
	if denied(err) {
		e.Remedy, e.Permanent = s.rightsRemedy(ctx, addr, no), true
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
