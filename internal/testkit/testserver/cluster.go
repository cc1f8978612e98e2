package testserver

import (
	"errors"
	"fmt"
	"strings"
	"time"
)

// Cluster is a Redis Cluster with a node timeout of one second.
type Cluster struct {
	Nodes []*Redis
	t     TB
}

// StartCluster starts three masters with one replica each, and waits until the cluster is healthy.
// config.Password is not supported.
func StartCluster(t TB, config RedisConfig) *Cluster {
	t.Helper()
	Need(t, "redis-server", "redis-cli")
	config.Args = append(config.Args, "--cluster-enabled", "yes", "--cluster-node-timeout", "1000", "--cluster-replica-validity-factor", "0")
	c := &Cluster{t: t}
	create := []string{find("redis-cli"), "--cluster", "create"}
	for range 6 {
		r := StartRedis(t, config)
		c.Nodes, create = append(c.Nodes, r), append(create, r.Addr())
	}
	create = append(create, "--cluster-replicas", "1", "--cluster-yes")
	if err := runAs("", create...); err != nil {
		t.Fatalf("%v", err)
	}
	c.AwaitGood()
	return c
}

// AwaitGood waits until every running node reports a healthy cluster, and all replicas are
// connected.
func (c *Cluster) AwaitGood() {
	c.t.Helper()
	await(c.t, "a healthy cluster", func() error {
		for _, r := range c.running() {
			reply, err := r.Do("CLUSTER", "INFO")
			info, replication := fmt.Sprint(reply), map[string]string{}
			if err == nil {
				replication, err = r.Info("replication")
			}
			if err != nil || !strings.Contains(info, "cluster_state:ok") || !strings.Contains(info, fmt.Sprintf("cluster_known_nodes:%d\r", len(c.Nodes))) ||
				replication["role"] == "slave" && replication["master_link_status"] != "up" {
				return fmt.Errorf("%s: %w: %s %v", r.name, err, info, replication)
			}
		}
		return nil
	})
}

func (c *Cluster) running() (all []*Redis) {
	for _, r := range c.Nodes {
		if r.Running() {
			all = append(all, r)
		}
	}
	return all
}

// URL returns the backend URL of the cluster.
func (c *Cluster) URL() string { return redisURL("redis+cluster", "", c.Nodes...) }

// MasterOf returns the node that serves a key, and waits if there is none.
func (c *Cluster) MasterOf(key string) *Redis {
	c.t.Helper()
	return c.NewMasterOf(key, nil)
}

// NewMasterOf is like MasterOf, but waits for a node other than old.
func (c *Cluster) NewMasterOf(key string, old *Redis) (master *Redis) {
	c.t.Helper()
	await(c.t, "a master for "+key, func() error {
		master = nil
		for _, r := range c.running() {
			reported := c.masterBy(r, key)
			if reported == nil || reported == old || !reported.Running() || master != nil && reported != master {
				return errors.New("the nodes do not agree on a new master")
			}
			master = reported
		}
		return nil
	})
	return master
}

// masterBy returns the master of key according to r, which either serves the key or replies with a
// redirection.
func (c *Cluster) masterBy(r *Redis, key string) *Redis {
	_, err := r.Do("EXISTS", key)
	if err == nil {
		return r
	}
	_, port, _ := strings.Cut(err.Error(), "127.0.0.1:") // MOVED 3999 127.0.0.1:6381
	return byPort(c.Nodes, port)
}

// Failover promotes the replica of a key's master, and returns it once all nodes agree. The old
// master becomes a replica.
func (c *Cluster) Failover(key string) *Redis {
	c.t.Helper()
	old := c.MasterOf(key)
	var requested time.Time
	await(c.t, "CLUSTER FAILOVER", func() error {
		for _, r := range c.running() {
			if r != old && c.masterBy(r, key) == r {
				return nil
			}
			if info, _ := r.Info("replication"); info["master_port"] == fmt.Sprint(old.port) && time.Since(requested) > failoverRetryDelay {
				_, _ = r.Do("CLUSTER", "FAILOVER") // Redis silently abandons it after 5 s
				requested = time.Now()
			}
		}
		return errors.New("no replica has taken over")
	})
	return c.NewMasterOf(key, old)
}
