package redis_test

import (
	"bytes"
	"crypto/rand"
	"io"
	"net"
	"strings"
	"testing"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/backendtest"
	"github.com/lockrun/lockrun/backends/quorum"
	"github.com/lockrun/lockrun/backends/redis"
	"github.com/lockrun/lockrun/internal/testkit/testserver"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

// forbiddingTime returns the address of a proxy that makes the server reject TIME in scripts, by
// replacing it with a command that Redis itself forbids there.
func forbiddingTime(t *testing.T, upstream string) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	testutil.Check(t, err)
	t.Cleanup(func() { listener.Close() })

	forward := func(client net.Conn) {
		defer client.Close()
		server, err := net.Dial("tcp", upstream)
		if err != nil {
			return
		}
		defer server.Close()

		go func() { _, _ = io.Copy(client, server); client.Close() }()
		buf := make([]byte, 1<<20)
		for n, err := client.Read(buf); err == nil; n, err = client.Read(buf) {
			_, _ = server.Write(bytes.ReplaceAll(buf[:n], []byte("call('TIME')"), []byte("call('ROLE')")))
		}
	}
	go func() {
		for client, err := listener.Accept(); err == nil; client, err = listener.Accept() {
			go forward(client)
		}
	}()

	return listener.Addr().String()
}

func TestServerThatForbidsTimeInScripts(t *testing.T) {
	t.Parallel()
	server := testserver.StartRedis(t, testserver.RedisConfig{})
	addDocumentedUsers(t, server)
	addr := forbiddingTime(t, server.Addr())

	t.Run("conformance", func(t *testing.T) {
		backendtest.RunStore(t, func(t *testing.T) backendtest.Opener {
			return driver.Opener(t, "redis://lockrun:PASSWORD@"+addr+"?prefix=lockrun:"+rand.Text()+":")
		})
	})

	t.Run("restricted user", func(t *testing.T) {
		backendtest.Release(t, backendtest.Acquire(t, driver.Open(t, "redis://team-a:PASSWORD@"+addr), "team-a-job"))
	})

	t.Run("round trips", func(t *testing.T) {
		for upstream, want := range map[string]int{server.Addr(): 3, addr: 4} {
			proxy := testserver.StartProxy(t, upstream)
			s := driver.Open(t, "redis://"+proxy.Addr())
			_, _, err := s.Load(t.Context(), "x/connect")
			testutil.Check(t, err)

			before := proxy.Requests()
			for range 3 {
				_, _, err := s.Swap(t.Context(), "x/"+rand.Text(), "", []byte("{}"))
				testutil.Check(t, err)
			}
			if got := proxy.Requests() - before; got != want {
				t.Errorf("three writes took %d round trips, want %d", got, want)
			}
		}
	})

	t.Run("replicas", func(t *testing.T) {
		backendtest.Refuses(t, driver.Open(t, "redis://"+addr+"/2?wait_replicas=1"), backendtest.Temporary, "only 0 of 1 replicas")
	})
}

// The cluster has a single endpoint, like ElastiCache Serverless.
func TestClusterThatForbidsTimeInScripts(t *testing.T) {
	t.Parallel()
	node := testserver.StartRedis(t, testserver.RedisConfig{Args: []string{"--cluster-enabled", "yes"}})
	node.Must("CLUSTER", "ADDSLOTSRANGE", "0", "16383")
	testutil.Await(t, "the cluster is ready", func() bool { return strings.Contains(node.Must("CLUSTER", "INFO").(string), "cluster_state:ok") })

	s := driver.Open(t, "redis+cluster://"+forbiddingTime(t, node.Addr()))
	checkLease(t, s)
	backendtest.Findings(t, s, "^advice persistence.*$")
}

func TestQuorumThatForbidsTimeInScripts(t *testing.T) {
	t.Parallel()
	servers := testserver.StartQuorum(t, 3, testserver.RedisConfig{}).Servers
	hosts := []string{forbiddingTime(t, servers[0].Addr()), forbiddingTime(t, servers[1].Addr()), servers[2].Addr()}

	checkLease(t, backendtest.Driver[backends.Store](quorum.Of(redis.Open)).Open(t, "redis+quorum://"+strings.Join(hosts, ",")))
}

// checkLease acquires, renews and releases a lease, and checks that it excludes another run.
func checkLease(t *testing.T, s backends.Store) {
	t.Helper()
	l := backendtest.Acquire(t, s, "k")
	if err := backendtest.Try(t.Context(), s, "k"); !backends.IsRefusal(err) {
		t.Errorf("a second run got %v, want a refusal", err)
	}
	backendtest.Renew(t, l)
	backendtest.Release(t, l)
}
