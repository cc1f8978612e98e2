package testserver

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"
)

const (
	masterName = "lk" // the name under which the sentinels monitor the master
	replicas   = 2
)

// SentinelConfig configures a Redis Sentinel deployment.
type SentinelConfig struct {
	Redis    RedisConfig // applies to each Redis server
	Password string      // the sentinels' own password; "" for none
}

// Sentinels is a master with two replicas, monitored by three sentinels. They consider the master
// down after one second without a response.
type Sentinels struct {
	Servers   []*Redis // Servers[0] is the initial master
	Sentinels []*Redis
	t         TB
}

// StartSentinels starts the servers and the sentinels, and returns once each sentinel has
// discovered all of them. It waits for replication before starting the sentinels, which could
// otherwise take 10 s to discover the replicas.
func StartSentinels(t TB, config SentinelConfig) *Sentinels {
	t.Helper()
	Need(t, "redis-server", "redis-sentinel")
	s := &Sentinels{t: t}
	for i := range 1 + replicas {
		if i == 1 {
			config.Redis.Args = append(config.Redis.Args, "--replicaof", fmt.Sprintf("127.0.0.1 %d", s.Servers[0].port))
		}
		s.Servers = append(s.Servers, StartRedis(t, config.Redis))
	}
	awaitReplicas(s.Servers[0], replicas)
	for range 3 {
		r := &Redis{prepare(t, "redis-sentinel"), config.Password}
		file := filepath.Join(r.data(), "s.conf")
		r.argv = []string{find("redis-sentinel"), file}
		r.fill = func() error { return os.WriteFile(file, []byte(s.conf(r, config)), 0o644) }
		r.ready = func() error { _, err := r.Do("PING"); return err }
		run(r.Process)
		// Shorten the sentinel's timers, which Redis 7 allows. Do not lower ping-period to 100 ms:
		// half of all failovers would fail on the first attempt, because a replica's INFO must be
		// no older than five ping periods.
		_, _ = r.Do("SENTINEL", "DEBUG", "info-period", "500", "publish-period", "200", "ping-period", "300", "ask-period", "100",
			"election-timeout", "1000", "min-link-reconnect-period", "500")
		s.Sentinels = append(s.Sentinels, r)
	}
	s.Settled()
	return s
}

// conf returns a sentinel's initial configuration. The sentinel later rewrites the file.
func (s *Sentinels) conf(r *Redis, config SentinelConfig) string {
	lines := []string{"bind 127.0.0.1", "dir " + r.data(), "protected-mode no", fmt.Sprint("port ", r.port), "unixsocket " + r.socket(),
		fmt.Sprintf("sentinel monitor %s 127.0.0.1 %d 2", masterName, s.Servers[0].port)}
	for _, option := range []string{"down-after-milliseconds %s 1000", "failover-timeout %s 3000", "parallel-syncs %s 2"} {
		lines = append(lines, "sentinel "+fmt.Sprintf(option, masterName))
	}
	if p := config.Redis.Password; p != "" {
		lines = append(lines, fmt.Sprintf("sentinel auth-pass %s %q", masterName, p))
	}
	if p := config.Password; p != "" {
		lines = append(lines, fmt.Sprintf("requirepass %q", p), fmt.Sprintf("sentinel sentinel-pass %q", p))
	}
	return strings.Join(lines, "\n") + "\n"
}

// Settled waits until both replicas are online and every sentinel has discovered the whole
// deployment, and returns the master.
func (s *Sentinels) Settled() (master *Redis) {
	s.t.Helper()
	await(s.t, "the sentinels to discover all servers", func() (err error) {
		if master, err = s.agreedMaster(nil); err != nil {
			return err
		}
		return s.checkReplication(master)
	})
	return master
}

func (s *Sentinels) checkReplication(master *Redis) error {
	if reply, err := master.Do("INFO", "replication"); strings.Count(fmt.Sprint(reply), "state=online") != replicas {
		return fmt.Errorf("%w: %v", err, reply)
	}
	for _, r := range s.Sentinels {
		reply, err := r.Do("INFO", "sentinel") // master0:name=lk,status=ok,address=127.0.0.1:17042,slaves=2,sentinels=3
		if want := fmt.Sprintf("status=ok,address=%s,slaves=%d,sentinels=3", master.Addr(), replicas); err != nil || !strings.Contains(fmt.Sprint(reply), want) {
			return fmt.Errorf("%w: %v", err, reply)
		}
	}
	return nil
}

// URL returns the backend URL. It includes the servers' password, but not the sentinels' password.
func (s *Sentinels) URL() string {
	all := append([]*Redis{{s.Sentinels[0].Process, s.Servers[0].password}}, s.Sentinels[1:]...)
	return redisURL("redis+sentinel", "/"+masterName, all...)
}

// Replaced waits until the sentinels agree on a master other than old. It returns false on a
// timeout, which can happen on a busy machine because the sentinels do not retry a failed failover
// immediately.
func (s *Sentinels) Replaced(old *Redis) bool {
	return poll(func() error { _, err := s.agreedMaster(old); return err }) == nil
}

func (s *Sentinels) agreedMaster(old *Redis) (master *Redis, err error) {
	for _, r := range s.Sentinels {
		if !r.Running() {
			continue
		}
		reply, err := r.Do("SENTINEL", "GET-MASTER-ADDR-BY-NAME", masterName)
		a, _ := reply.([]any)
		if len(a) != 2 {
			return nil, fmt.Errorf("%s reports the master %v: %w", r.name, reply, err)
		}
		named := byPort(s.Servers, fmt.Sprint(a[1]))
		if named == nil || named == old || master != nil && named != master {
			return nil, fmt.Errorf("the sentinels do not agree on a new master: %v", a)
		}
		master = named
	}
	if master == nil {
		return nil, errors.New("no sentinel is running")
	}
	info, err := master.Info("replication")
	if err == nil && info["role"] != "master" {
		err = fmt.Errorf("%s is a %s", master.name, info["role"])
	}
	return master, err
}

// failoverRetryDelay is how long to wait before requesting a failover again. On a busy machine, a
// replica can miss failover-timeout, and the failover is then aborted without notifying the client.
// The sentinels reject another attempt for twice failover-timeout.
const failoverRetryDelay = 10 * time.Second

// Failover makes the sentinels promote a replica, and returns the new master. The old master
// becomes a replica, which closes its client connections.
func (s *Sentinels) Failover() (master *Redis) {
	s.t.Helper()
	old := s.Settled()
	var requested time.Time
	await(s.t, "SENTINEL FAILOVER", func() (err error) {
		if time.Since(requested) > failoverRetryDelay {
			if _, err := s.Sentinels[0].Do("SENTINEL", "FAILOVER", masterName); err != nil {
				return err
			}
			requested = time.Now()
		}
		master, err = s.agreedMaster(old)
		return err
	})
	return master
}
