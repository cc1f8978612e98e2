package testserver

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	"time"

	goredis "github.com/redis/go-redis/v9"
)

// RedisConfig configures a server. The zero value means no persistence and no password.
type RedisConfig struct {
	Password string   // the default user's password; "" for none
	Persist  bool     // sync every write, so that Restart loses nothing
	TLS      *Certs   // require TLS and a client certificate
	Args     []string // more options, as on redis-server's command line: "--maxmemory", "4mb"
}

// Redis is one Redis server, or a sentinel, which speaks the same protocol.
type Redis struct {
	*Process
	password string
}

// StartRedis starts one server.
func StartRedis(t TB, config RedisConfig) *Redis {
	t.Helper()
	Need(t, "redis-server")
	return startRedis(t, find("redis-server"), config)
}

// StartRedis8 is like StartRedis, but starts a newer version than Debian's. Only make platforms
// installs it.
func StartRedis8(t TB, config RedisConfig) *Redis {
	t.Helper()
	return startRedis(t, filepath.Join(fetched(t, "redis8"), "env", "bin", "redis-server"), config)
}

func startRedis(t TB, program string, config RedisConfig) *Redis {
	t.Helper()
	r := &Redis{prepare(t, "redis-server"), config.Password}
	port := []string{"--port", fmt.Sprint(r.port)}
	if c := config.TLS; c != nil {
		port = []string{"--port", "0", "--tls-port", fmt.Sprint(r.port), "--tls-cert-file", c.File, "--tls-key-file", c.KeyFile, "--tls-ca-cert-file", c.File}
	}
	persist := []string{"--appendonly", "no"}
	if config.Persist {
		persist = []string{"--appendonly", "yes", "--appendfsync", "always"}
	}
	// The repl options make replicas sync sooner.
	r.argv = slices.Concat([]string{program, "--bind", "127.0.0.1", "--dir", r.data(), "--save", "", "--unixsocket", r.socket(),
		"--repl-diskless-sync-delay", "0", "--repl-ping-replica-period", "1"}, port, persist, config.Args)
	if p := config.Password; p != "" {
		r.argv = append(r.argv, "--requirepass", p, "--masterauth", p)
	}
	r.ready = func() error { _, err := r.Do("PING"); return err } // fails while the data is loading
	run(r.Process)
	return r
}

// RestartWith is Restart with additional options, as on redis-server's command line.
func (r *Redis) RestartWith(args ...string) {
	r.t.Helper()
	r.argv = append(r.argv, args...)
	r.Restart()
}

func (r *Redis) socket() string { return filepath.Join(r.dir, "socket") }

// URL returns the backend URL with the password. It does not work with TLS.
func (r *Redis) URL() string { return redisURL("redis", "", r) }

// redisURL returns a backend URL for servers that have the same password.
func redisURL(scheme, path string, servers ...*Redis) string {
	u := &url.URL{Scheme: scheme, Host: hosts(servers), Path: path}
	if p := servers[0].password; p != "" {
		u.User = url.UserPassword("", p)
	}
	return u.String()
}

// Do sends one command, bypassing any Proxy, with a timeout of 5 s. The reply is a string, an
// int64, nil or a []any of these.
func (r *Redis) Do(args ...string) (any, error) {
	words := make([]any, len(args))
	for i, a := range args {
		words[i] = a
	}
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	conn, err := net.Dial("unix", r.socket()) // go-redis would log a failed dial
	if err != nil {
		return nil, err
	}
	c := goredis.NewClient(&goredis.Options{Dialer: func(context.Context, string, string) (net.Conn, error) { return conn, nil },
		Password: r.password, Protocol: 2, MaxRetries: -1, ContextTimeoutEnabled: true, DisableIdentity: true})
	defer c.Close()
	v, err := c.Do(ctx, words...).Result()
	if errors.Is(err, goredis.Nil) {
		err = nil
	}
	return v, err
}

// Must is like Do, but fails the test on an error.
func (r *Redis) Must(args ...string) any {
	r.t.Helper()
	v, err := r.Do(args...)
	if err != nil {
		r.t.Fatalf("%s %q: %v", r.name, args, err)
	}
	return v
}

// Info reads one section of INFO.
func (r *Redis) Info(section string) (map[string]string, error) {
	v, err := r.Do("INFO", section)
	text, _ := v.(string)
	info := map[string]string{}
	for line := range strings.Lines(text) {
		if name, value, found := strings.Cut(strings.TrimSpace(line), ":"); found {
			info[name] = value
		}
	}
	return info, err
}

// awaitReplicas waits until n replicas of a master are in sync.
func awaitReplicas(master *Redis, n int) {
	await(master.t, "replication", func() error {
		info, err := master.Info("replication")
		for i := range n {
			if !strings.Contains(info[fmt.Sprint("slave", i)], "state=online") {
				return errors.Join(err, fmt.Errorf("%d of %d replicas are online", i, n))
			}
		}
		return nil
	})
}

// byPort finds the server with this port, or nil.
func byPort(servers []*Redis, port string) *Redis {
	i := slices.IndexFunc(servers, func(r *Redis) bool { return fmt.Sprint(r.port) == port })
	if i < 0 {
		return nil
	}
	return servers[i]
}

// Quorum is a set of independent Redis servers.
type Quorum struct{ Servers []*Redis }

// StartQuorum starts n servers.
func StartQuorum(t TB, n int, config RedisConfig) *Quorum {
	t.Helper()
	q := &Quorum{}
	for range n {
		q.Servers = append(q.Servers, StartRedis(t, config))
	}
	return q
}

// URL returns the backend URL of the servers.
func (q *Quorum) URL() string { return redisURL("redis+quorum", "", q.Servers...) }
