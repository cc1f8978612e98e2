package redis

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/storekit/retry"
)

// master caches the result of the last lookup of a tag's master.
type master struct {
	addr  string
	found time.Time
}

// on calls f with the address of tag's master. With Sentinel or a cluster, if that server fails or
// is no longer the master, on looks up the master again and retries f.
func (s *Store) on(ctx context.Context, tag string, f func(addr string) error) error {
	for try := 1; ; try++ {
		addr, err := s.master(ctx, tag)
		if err != nil {
			return err
		}
		if err = f(addr); err == nil {
			return nil
		}
		again := s.kind != "" && (!refused(err, "") || slices.ContainsFunc(failoverErrors, func(word string) bool { return refused(err, word) }))
		if again {
			s.mu.Lock()
			delete(s.masters, tag)
			s.mu.Unlock()
		}
		if !again || try == 4 || !retry.Sleep(ctx, time.Duration(try)*15*time.Millisecond+rand.N(15*time.Millisecond)) {
			return s.explain(ctx, addr, err)
		}
	}
}

// failoverErrors lists the error replies after which a retry on another server may succeed.
var failoverErrors = []string{"READONLY", "MOVED", "ASK ", "CLUSTERDOWN", "MASTERDOWN", "LOADING"}

// master returns the address of tag's master. It queries the Sentinels again if the cached address
// is more than a second old, because a partitioned master keeps responding, and only the Sentinels
// know that it has been replaced.
func (s *Store) master(ctx context.Context, tag string) (string, error) {
	s.mu.Lock()
	known := s.masters[tag]
	s.mu.Unlock()
	if known.addr == "" {
		return s.find(ctx, tag)
	}
	if s.kind == "sentinel" && time.Since(known.found) > time.Second {
		short, cancel := context.WithTimeout(ctx, 100*time.Millisecond)
		defer cancel()
		if addr, err := s.find(short, tag); err == nil {
			return addr, nil
		}
	}
	return known.addr, nil
}

// find looks up tag's master. It queries all Sentinels or cluster nodes concurrently, so that a
// dead or frozen node causes no delay.
func (s *Store) find(ctx context.Context, tag string) (addr string, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	enough := 1
	if s.kind == "sentinel" { // a partitioned Sentinel still reports the old master
		enough = len(s.seeds)/2 + 1
	}
	found, failed, votes := make(chan string, len(s.seeds)), make(chan error, len(s.seeds)), map[string]int{}
	for _, seed := range s.seeds {
		go func() {
			addr, err := s.queryMaster(ctx, seed, tag)
			if err != nil {
				failed <- s.explain(ctx, seed, err)
				return
			}
			found <- addr
		}()
	}
	bad := 0
	for range s.seeds {
		select {
		case err = <-failed:
			if bad++; bad > len(s.seeds)-enough {
				return "", err
			}
		case addr = <-found:
			if votes[addr]++; votes[addr] == enough {
				s.mu.Lock()
				defer s.mu.Unlock()
				s.masters[tag] = master{addr, time.Now()}
				return addr, nil
			}
		}
	}
	return "", cmp.Or(err, errSplit)
}

// queryMaster requests the address of tag's master from one Sentinel or cluster node.
func (s *Store) queryMaster(ctx context.Context, seed, tag string) (string, error) {
	if s.kind == "sentinel" {
		return s.querySentinel(ctx, seed)
	}

	_, err := s.servers.call(ctx, seed, []any{"EXISTS", s.index(tag)})
	if owner := redirect(err, "MOVED", seed); owner != "" {
		return owner, nil
	}
	if redirect(err, "ASK", seed) != "" { // this node owns the slot until the migration ends
		return seed, nil
	}

	return seed, err
}

func (s *Store) querySentinel(ctx context.Context, addr string) (string, error) {
	var got []any
	var err error
	for _, c := range s.sentinels {
		got, err = c.call(ctx, addr, []any{"SENTINEL", "get-master-addr-by-name", s.service})
		if !refused(err, "NOAUTH") {
			break
		}
	}

	switch {
	case refused(err, "NOAUTH"), refused(err, "WRONGPASS"):
		return "", backends.Permanent(addr+": "+err.Error(), "set the Sentinel credentials with sentinel_password_file and sentinel_user")
	case denied(err):
		return "", backends.Permanent(addr+": "+err.Error(), "grant the Sentinel user +sentinel|get-master-addr-by-name")
	case err != nil:
		return "", err
	}

	if at, _ := got[0].([]any); len(at) == 2 {
		return net.JoinHostPort(fmt.Sprint(at[0]), fmt.Sprint(at[1])), nil
	}

	return "", errNoMaster
}
